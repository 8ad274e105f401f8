import { mkdirSync, mkdtempSync } from 'node:fs'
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

/** Creates a directory inside that package. Its programs import `fenbu` as users do, and find the packages of the repository. */
export function programFolder(name: string): string {
  mkdirSync(join(BUILT_PACKAGE, '.fenbu'), { recursive: true })
  return mkdtempSync(join(BUILT_PACKAGE, '.fenbu', `${name}-`))
}
