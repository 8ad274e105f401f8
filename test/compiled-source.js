// The test scripts compile `src` and `sim` once, module by module, and Node loads the result.
// Vitest would send each module from its main process to every test process, and read each imported name through a getter.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { globSync } from '../scripts/glob.js'
import { buildOf } from './source-build.js'

const ROOT = resolve(import.meta.dirname, '..')

/** Below `node_modules`, so that Vitest leaves its modules to Node. Vitest's cache of the test files contains this path. */
const FOLDER = join(ROOT, 'node_modules/.cache/compiled-source')

/** fenbu imports this optional peer, which is installed with the ORMs. */
export const POSTGRES_JS = join(ROOT, 'test/interop/node_modules/postgres/src/index.js')

/** In the gate, the threads load the packed bundles, which start twice as fast as the modules of `dist`. */
const PACKED_THREADS = {
  name: 'packed threads',
  resolveId: {
    order: 'pre',
    handler: (id) => (id === '#thread-code' ? join(ROOT, 'test/packed-threads.js') : null),
  },
}

export async function compileSource() {
  const build = await buildOf({ input: sources(), treeshake: false, preserveEntrySignatures: 'strict' }, [
    PACKED_THREADS,
  ])
  const { output } = await build
    .generate({
      dir: FOLDER,
      preserveModules: true,
      preserveModulesRoot: ROOT,
      entryFileNames: '[name].mjs',
      paths: { postgres: POSTGRES_JS },
      sourcemap: true,
      keepNames: true,
      comments: false,
    })
    .finally(() => build.close())

  for (const { fileName, code, source } of output) {
    const [path, text] = [join(FOLDER, fileName), code ?? source]
    // Another run may be loading these files, so an unchanged one is not rewritten.
    if (existsSync(path) && readFileSync(path, 'utf8') === text) continue
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, text)
  }
}

/** A Vitest plugin that redirects the imports of the source to the output of `compileSource`. */
export function compiledSource() {
  const compiled = new Map(
    sources().map((path) => [path, join(FOLDER, relative(ROOT, path).replace(/ts$/, 'mjs'))]),
  )
  return {
    name: 'compiled source',
    enforce: 'pre',
    async resolveId(id, importer, options) {
      if (importer && id.startsWith('.')) return compiled.get(resolve(dirname(importer), id))
      return compiled.get((await this.resolve(id, importer, options))?.id)
    },
  }
}

function sources() {
  const isModule = (path) => path.endsWith('.ts') && !path.endsWith('.d.ts')
  return ['src', 'sim'].flatMap((folder) => globSync(join(ROOT, folder), isModule))
}
