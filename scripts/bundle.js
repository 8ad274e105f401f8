// node scripts/bundle.js [PACKAGE]: turns the compiled modules of `dist` into those of the packed package (ADR 0050).
// `postpack` undoes it with `remove-stale.js`.
// - The entry points, the executable and the threads are replaced in place. They share the chunks of dist/bundles/modules.
// - dist/bundles/thread-code.cjs: the code of the threads as strings, for applications that are bundled themselves.
// - dist/bundles/lab.js: the lab's protocol code, so that the package needs none of the simulator's modules.
// - dist/cjs: the entry points as CommonJS, for Jest. Node itself loads the ES modules for `require` too.
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join, relative, resolve, sep } from 'node:path'
import { rolldown } from 'rolldown'
import { BUNDLED_MARK, SAVED_SUFFIX } from './replaced-modules.js'

const DISK_THREAD = 'platform/host/disk/disk-thread-main'
const SERVER_THREAD = 'server/embedded-server-main'
/** As deep below `dist` as `platform/installation`, whose modules locate the package's files relative to their own. */
const CHUNKS = 'bundles/modules'

const root = resolve(process.argv[2] ?? '.')
const dist = join(root, 'dist')
const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
const entryPoints = Object.values(manifest.exports).filter((target) => target.require)

await writeThreadCode()
await writeCommonJs()
await writeLab()
// This comes last, because it replaces the input of the others.
await writeModules()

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
  const build = await rolldown({ input: join(root, 'build/sim/models/lab/index.js'), platform: 'browser' })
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

/** A stack trace shows this name. The last module of a chunk is usually the one that uses the others. */
function chunkNameOf({ name, moduleIds, facadeModuleId }) {
  const last = moduleIds.findLast((id) => id.startsWith(dist)) ?? facadeModuleId
  return last ? nameOf(last).replaceAll('/', '-') : name
}

/** The path of a compiled module below `dist`, without its extension. */
function nameOf(file) {
  return relative(dist, file).replaceAll(sep, '/').replace(/\.js$/, '')
}

/** With `threadCode`, that code is inlined. Otherwise the import of `#thread-code` is left to Node or the application's bundler. */
function bundle(input, threadCode) {
  const inlined = {
    name: 'thread code',
    resolveId: (id) =>
      id === '#thread-code' ? (threadCode ? '\0thread-code' : { id, external: true }) : null,
    load: (id) =>
      id === '\0thread-code' ? `export const THREAD_CODE = ${JSON.stringify(threadCode)}` : null,
  }
  const checks = { ineffectiveDynamicImport: false, pluginTimings: false }
  return rolldown({ input, platform: 'node', external: isPackage, plugins: [inlined], checks })
}

function isPackage(id) {
  const isWindowsPath = /^[a-z]:[\\/]/i.test(id)
  return /^(?:node:|@|[a-z])/i.test(id) && !isWindowsPath
}
