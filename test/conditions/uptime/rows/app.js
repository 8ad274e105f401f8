import { connect } from 'fenbu'
import { closing } from '../../cell.js'
import { onEach } from '../engines.js'
import { members } from '../setups.js'

const OPTIONS = { registry: { cacheFolder: false } }

export const rows = {
  ...onEach(['fenbu'], 'a handler that reads with its own signal', {
    covers: members('app App', 'service kv'),
    async open(url) {
      const app = closing(await connect(url, OPTIONS))
      const { signal } = new AbortController()
      await app.provide('stock', {
        run: (name) =>
          Promise.all([app.coordination.exists(`/${name}`, { signal }), app.kv(name).get(name, { signal })]),
      })
      return {
        run: (name) => app.service('stock', { timeoutMs: 30_000 }).run(name),
        metrics: () => [{ samples: app.metrics().split('\n') }],
      }
    },
  }),
  ...onEach(['redis'], 'session clients that are closed', {
    covers: ['app App.sessions'],
    gate: ['steady'],
    async open(url) {
      const app = closing(await connect(url, OPTIONS))
      return { run: async () => (await app.sessions({ namespace: 'shop' })).close() }
    },
  }),
  ...onEach(['fenbu'], 'applications that are closed', {
    open: (url) => ({
      async run(name) {
        const app = await connect(url, OPTIONS)
        await Promise.all([app.coordination.exists(`/${name}`), app.mq.ready(), app.kv('prices').get(name)])
        await app.close()
      },
    }),
  }),
}
