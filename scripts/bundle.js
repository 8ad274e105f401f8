// node scripts/bundle.js [PACKAGE]: turns the compiled modules of `dist` into those of the packed package (ADR 0050).
// `postpack` undoes it with `remove-stale.js`.
// - The entry points, the executable and the threads are replaced in place. They share the chunks of dist/bundles/modules.
// - dist/bundles/thread-code.cjs: the code of the threads as strings, for applications that are bundled themselves.
// - dist/bundles/lab.js: the lab's protocol code, so that the package needs none of the simulator's modules.
// - dist/bundles/LICENSES.txt: the licences of the libraries whose code these files contain.
// - dist/cjs: the entry points as CommonJS, for Jest. Node itself loads the ES modules for `require` too.
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join, relative, resolve, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { rolldown } from 'rolldown'
import { BUNDLED_MARK, SAVED_SUFFIX } from './replaced-modules.js'

const DISK_THREAD = 'platform/host/disk/disk-thread-main'
const SERVER_THREAD = 'server/embedded-server-main'
/** As deep below `dist` as `platform/installation`, whose modules locate the package's files relative to their own. */
const CHUNKS = 'bundles/modules'
/**
 * The libraries that every build contains. Jest cannot load `@exodus/bytes`, which has only ES modules, and their number
 * would slow an import. The `main` of `jsonc-parser` is UMD, whose `require` calls an application's bundler does not follow.
 */
const INLINED = ['@exodus/bytes', 'jsonc-parser']
/** `root` may be a copy of the package, without its dependencies. */
const RESOLVE = {
  modules: ['node_modules', fileURLToPath(new URL('../node_modules', import.meta.url))],
  mainFields: ['module', 'main'],
}

const root = resolve(process.argv[2] ?? '.')
const dist = join(root, 'dist')
const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
const entryPoints = Object.values(manifest.exports).filter((target) => target.require)
/** The directory of each library that a bundle contains, by its name. */
const libraries = new Map()

await writeThreadCode()
await writeCommonJs()
await writeLab()
// This comes last, because it replaces the input of the others.
await writeModules()
writeLicenses()

async function writeThreadCode() {
  const disk = { [DISK_THREAD]: await scriptOf(DISK_THREAD, {}) }
  const threadCode = { ...disk, [SERVER_THREAD]: await scriptOf(SERVER_THREAD, disk) }
  writeFileSync(
    join(dist, 'bundles/thread-code.cjs'),
    `exports.THREAD_CODE = ${JSON.stringify(threadCode)}\n`,
  )
}

async function scriptOf(thread, threadCode) {
  const build = await bundle(join(dist, `${thread}.js`), threadCode)
  const { output } = await build.generate({ format: 'cjs', codeSplitting: false, comments: false })
  return output[0].code
}

async function writeCommonJs() {
  const inputs = entryPoints.map((target) => [basename(target.require, '.cjs'), join(root, target.default)])
  const build = await bundle(Object.fromEntries(inputs))
  await build.write({
    dir: join(dist, 'cjs'),
    format: 'cjs',
    entryFileNames: '[name].cjs',
    chunkFileNames: '[name]-[hash].cjs',
    // Jest has no `import()` without an experimental flag.
    dynamicImportInCjs: false,
    comments: false,
  })
}

async function writeLab() {
  const input = join(root, 'build/sim/models/lab/index.js')
  const build = await rolldown({ input, platform: 'browser', resolve: RESOLVE, plugins: [notingLibraries()] })
  await build.write({ file: join(dist, 'bundles/lab.js') })
}

/** One build for all of them puts each module into one chunk, so that a process has each class once. */
async function writeModules() {
  const files = [
    ...[...entryPoints.map((target) => target.default), manifest.bin.fenbu].map((path) => join(root, path)),
    ...[DISK_THREAD, SERVER_THREAD].map((thread) => join(dist, `${thread}.js`)),
  ]
  for (const file of files) copyFileSync(file, file + SAVED_SUFFIX)

  const build = await bundle(Object.fromEntries(files.map((file) => [nameOf(file), file])))
  const { output } = await build.write({
    dir: dist,
    chunkFileNames: (chunk) => `${CHUNKS}/${chunkNameOf(chunk)}.js`,
    postFooter: (chunk) => (chunk.isEntry ? BUNDLED_MARK : ''),
    minifyInternalExports: false,
    comments: false,
  })

  const misplaced = output.find(
    ({ isEntry, moduleIds }) =>
      isEntry && moduleIds.some((id) => nameOf(id).startsWith('platform/installation/')),
  )
  if (misplaced) throw new Error(`${misplaced.fileName} contains a module that must be in ${CHUNKS}`)
}

function writeLicenses() {
  const texts = [...libraries].toSorted().map(([name, directory]) => {
    const file = readdirSync(directory).find((each) => /^licen[cs]e/i.test(each))
    const { license } = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))
    return `${name} (${license})\n\n${file ? readFileSync(join(directory, file), 'utf8') : ''}`
  })
  writeFileSync(join(dist, 'bundles/LICENSES.txt'), texts.join('\n\n'))
}

function notingLibraries() {
  return {
    name: 'libraries',
    moduleParsed({ id }) {
      const [directory, name] = /^.*\/node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(id.replaceAll(sep, '/')) ?? []
      if (name) libraries.set(name, directory)
    },
  }
}

/** A stack trace shows this name. The last module of a chunk is usually the one that uses the others. */
function chunkNameOf({ name, moduleIds, facadeModuleId }) {
  const last = moduleIds.findLast((id) => id.startsWith(dist)) ?? facadeModuleId
  return last ? nameOf(last).replaceAll('/', '-') : name
}

/** The path of a compiled module below `dist`, without its extension. */
function nameOf(file) {
  return relative(dist, file).replaceAll(sep, '/').replace(/\.js$/, '')
}

/**
 * With `threadCode`, that code and all dependencies are inlined, because a thread of a bundled application finds no
 * packages. Otherwise the import of `#thread-code` is left to Node or the application's bundler.
 */
function bundle(input, threadCode) {
  const inlined = {
    name: 'thread code',
    resolveId: (id) =>
      id === '#thread-code' ? (threadCode ? '\0thread-code' : { id, external: true }) : null,
    load: (id) =>
      id === '\0thread-code' ? `export const THREAD_CODE = ${JSON.stringify(threadCode)}` : null,
  }
  const checks = { ineffectiveDynamicImport: false, pluginTimings: false }
  const contained = threadCode ? Object.keys(manifest.dependencies) : INLINED
  const external = (id) => isPackage(id) && !contained.some((name) => `${id}/`.startsWith(`${name}/`))
  const plugins = [inlined, notingLibraries()]
  return rolldown({ input, platform: 'node', resolve: RESOLVE, external, plugins, checks })
}

function isPackage(id) {
  const isWindowsPath = /^[a-z]:[\\/]/i.test(id)
  return /^(?:node:|@|[a-z])/i.test(id) && !isWindowsPath
}
