import { join, resolve } from 'node:path'

/**
 * The package whose programs the tests start as processes. In the gate it is the unpacked tarball, whose bundles start about twice
 * as fast as the modules of `dist`. A test that also loads a module of `dist` into such a process must start it from `dist`.
 */
export const BUILT_PACKAGE: string = resolve(process.env['FENBU_UNPACKED'] ?? '.')

/** The `fenbu` command. */
export const CLI: string = join(BUILT_PACKAGE, 'dist/cli/main.js')

/** A program below `test` that imports only Node, the drivers and fenbu's entry points. `.ci/run` copies it into that package. */
export const programPath = (path: string): string => join(BUILT_PACKAGE, path)
