import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type Plugin as JoinPlugin, rolldown } from 'rolldown'
import type { Plugin } from 'vitest/config'
import { ROOT } from './mutants/root.ts'

/** Node finds our packages from there, and Vitest leaves to Node what lies in `node_modules`. */
const FOLDER = join(ROOT, 'node_modules/.cache/joined-tests')

export interface JoinOptions {
  /** The paths of the test files that are joined. */
  readonly files: RegExp
  /** Stack traces lead to the sources. */
  readonly sourcemap: boolean
  readonly plugins: readonly JoinPlugin[]
}

/**
 * Joins a test file with all that it imports of ours, and lets Node load that. Vitest would fetch hundreds of modules one by
 * one, and reach each imported name through a getter for every door on its way (ADR 135).
 */
export function joinedTests(options: JoinOptions): Plugin {
  const folders: string[] = []
  return {
    name: 'joined tests',
    enforce: 'pre',
    configureVitest({ vitest, experimental_defineCacheKeyGenerator: define }) {
      // The key of the cache knows nothing of what the file imports.
      define(({ id }) => (options.files.test(id) ? false : null))
      vitest.onClose(() => folders.splice(0).forEach((folder) => void rmSync(folder, { recursive: true })))
    },
    async load(path) {
      if (!options.files.test(path)) return undefined
      mkdirSync(FOLDER, { recursive: true })
      const folder = mkdtempSync(`${FOLDER}/`)
      folders.push(folder)
      return `import ${JSON.stringify(await joinInto(folder, path, options))}`
    },
  }
}

async function joinInto(dir: string, test: string, { plugins, sourcemap }: JoinOptions): Promise<string> {
  const joined = await rolldown({
    input: { test },
    platform: 'node',
    // All packages but the helpers for `using`, which Rolldown has in itself.
    external: /^(?!@oxc-project\/runtime)[^./\0]/,
    tsconfig: false,
    transform: { target: 'node20' },
    checks: { ineffectiveDynamicImport: false, pluginTimings: false },
    plugins: [...plugins, OWN_PLACES],
  })
  const names = { entryFileNames: '[name].mjs', chunkFileNames: '[name].mjs' }
  await joined
    .write({ dir, sourcemap, keepNames: true, comments: false, ...names })
    .finally(() => joined.close())
  return join(dir, 'test.mjs')
}

/** Each module still finds the files that lie beside its source. */
const OWN_PLACES: JoinPlugin = {
  name: 'own places',
  transform: {
    filter: { code: 'import.meta' },
    handler(source, filename) {
      const meta = { url: pathToFileURL(filename).href, dirname: dirname(filename), filename }
      const code = source.replaceAll(/import\.meta\.(url|dirname|filename)/g, (_, name: keyof typeof meta) =>
        JSON.stringify(meta[name]),
      )
      return { code, map: null }
    },
  },
}
