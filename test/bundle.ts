import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Plugin as BundlePlugin } from 'rolldown'
import type { Plugin } from 'vitest/config'
import { ROOT } from './mutants/root.ts'
import { buildOf } from './source-build.js'

/** Below `node_modules`, so that Node resolves our packages from there and Vitest does not transform the bundles. */
const FOLDER = join(ROOT, 'node_modules/.cache/bundled-tests')

/** The folder for the programs of one run, by the id of Vitest's main process, which removes it. */
const programsOf = (pid: number): string => join(FOLDER, `programs-${pid}`)

export interface BundleOptions {
  /** Paths of the test files to bundle. */
  readonly files: RegExp
  /** True to map stack traces to the source. */
  readonly sourcemap: boolean
  readonly plugins: readonly BundlePlugin[]
}

/** A Vitest plugin that bundles a test file with its imports, and lets Node load the result (ADR 0135). */
export function bundledTests(options: BundleOptions): Plugin {
  const folders: string[] = []
  return {
    name: 'bundled tests',
    enforce: 'pre',
    configureVitest({ vitest, experimental_defineCacheKeyGenerator: define }) {
      // The cache key does not cover the file's imports.
      define(({ id }) => (options.files.test(id) ? false : null))
      vitest.onClose(() => folders.splice(0).forEach((folder) => void rmSync(folder, { recursive: true })))
      vitest.onClose(() => rmSync(programsOf(process.pid), { recursive: true, force: true }))
    },
    async load(path) {
      if (!options.files.test(path)) return undefined
      mkdirSync(FOLDER, { recursive: true })
      const folder = mkdtempSync(`${FOLDER}/`)
      folders.push(folder)
      return `import ${JSON.stringify(await bundleInto(folder, path, options))}`
    },
  }
}

/** Bundles a module with the source that it imports, and returns the path of the result. */
export async function bundleInto(
  dir: string,
  test: string,
  { plugins, sourcemap }: Omit<BundleOptions, 'files'>,
): Promise<string> {
  const bundle = await buildOf({ input: { test } }, plugins)
  const names = { entryFileNames: '[name].mjs', chunkFileNames: '[name].mjs' }
  await bundle
    .write({ dir, sourcemap, keepNames: true, comments: false, ...names })
    .finally(() => bundle.close())
  return join(dir, 'test.mjs')
}

/** Bundles a program that tests start many times, because a bundle loads faster. Returns the path of the result. */
export async function bundledProgram(path: string): Promise<string> {
  const programs = programsOf(process.ppid)
  mkdirSync(programs, { recursive: true })
  return await bundleInto(mkdtempSync(`${programs}/`), join(ROOT, path), { plugins: [], sourcemap: false })
}
