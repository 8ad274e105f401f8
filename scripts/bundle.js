// node scripts/bundle.js [DIST]: bundles the modules of a server and of its threads into DIST/bundles. Only the packed
// package has them (src/installation/main-module.ts); `postpack` removes them again.
import { join, resolve } from 'node:path'
import { rolldown } from 'rolldown'

const MAINS = ['host/disk/disk-thread-main', 'server/embedded-server-main', 'server/index']

const dist = resolve(process.argv[2] ?? 'dist')
const bundle = await rolldown({
  input: Object.fromEntries(MAINS.map((main) => [main.replaceAll('/', '-'), join(dist, `${main}.js`)])),
  platform: 'node',
  external: (id) => id.startsWith('node:'),
})
await bundle.write({ dir: join(dist, 'bundles'), chunkFileNames: '[name].js' })
