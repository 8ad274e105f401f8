// node scripts/bundle.js [PACKAGE]: writes the generated files that only the packed package has; `postpack` removes them.
// - dist/bundles: a server and its threads, which start faster as bundles (src/platform/installation/main-module.ts), and the code
//   of the threads as strings, for applications that are bundled themselves (src/platform/installation/thread-code.ts).
// - dist/bundles/lab.js: the lab's protocol code, so that the package needs none of the simulator's modules.
// - dist/cjs: the entry points as CommonJS, for Jest. Node itself loads the ES modules for `require` too.
import { readFileSync, writeFileSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { rolldown } from 'rolldown'

const DISK_THREAD = 'platform/host/disk/disk-thread-main'
const SERVER_THREAD = 'server/embedded-server-main'

const root = resolve(process.argv[2] ?? '.')
const dist = join(root, 'dist')
const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))

const isPackage = (id) => /^(?:node:|@|[a-z])/i.test(id) && !/^[a-z]:[\\/]/i.test(id)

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

async function scriptOf(thread, threadCode) {
  const build = await bundle(join(dist, `${thread}.js`), threadCode)
  const { output } = await build.generate({ format: 'cjs', codeSplitting: false, comments: false })
  return output[0].code
}

const mains = [DISK_THREAD, SERVER_THREAD, 'server/index']
const servers = await bundle(
  Object.fromEntries(mains.map((main) => [main.replaceAll('/', '-'), join(dist, `${main}.js`)])),
  {},
)
await servers.write({ dir: join(dist, 'bundles'), chunkFileNames: '[name].js' })

const disk = { [DISK_THREAD]: await scriptOf(DISK_THREAD, {}) }
const threadCode = { ...disk, [SERVER_THREAD]: await scriptOf(SERVER_THREAD, disk) }
writeFileSync(join(dist, 'bundles/thread-code.cjs'), `exports.THREAD_CODE = ${JSON.stringify(threadCode)}\n`)

const entryPoints = Object.values(manifest.exports).filter((target) => target.require)
const commonJs = await bundle(
  Object.fromEntries(
    entryPoints.map((target) => [basename(target.require, '.cjs'), join(root, target.default)]),
  ),
)
await commonJs.write({
  dir: join(dist, 'cjs'),
  format: 'cjs',
  entryFileNames: '[name].cjs',
  chunkFileNames: '[name]-[hash].cjs',
  // Jest has no `import()` without an experimental flag.
  dynamicImportInCjs: false,
  comments: false,
})

const lab = await rolldown({ input: join(root, 'build/sim/models/lab/index.js'), platform: 'browser' })
await lab.write({ file: join(dist, 'bundles/lab.js') })
