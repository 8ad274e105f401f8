import { dirname } from 'node:path'
import { pathToFileURL } from 'node:url'
import { rolldown } from 'rolldown'

/** Starts a build that reads the modules of the repository as Vitest would. */
export function buildOf(options, plugins = []) {
  return rolldown({
    platform: 'node',
    // All packages except Rolldown's own helpers for `using`.
    external: /^(?!@oxc-project\/runtime)[^./#\0]/,
    resolve: { conditionNames: ['fenbu-src', 'node', 'import', 'default'] },
    tsconfig: false,
    transform: { target: 'node20' },
    checks: { ineffectiveDynamicImport: false, pluginTimings: false },
    plugins: [...plugins, SOURCE_LOCATIONS],
    ...options,
  })
}

/** Keeps `import.meta` pointing at each module's source file. */
const SOURCE_LOCATIONS = {
  name: 'source locations',
  transform: {
    filter: { code: 'import.meta' },
    handler(source, filename) {
      const meta = { url: pathToFileURL(filename).href, dirname: dirname(filename), filename }
      const code = source.replaceAll(/import\.meta\.(url|dirname|filename)/g, (_, name) =>
        JSON.stringify(meta[name]),
      )
      return { code, map: null }
    },
  },
}
