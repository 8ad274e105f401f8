// Coordination and data sets, through fenbu's clients.
import { connect } from 'fenbu'
import { listOf, MIB } from '../small-server.js'

const PATIENT = { timeoutMs: 100_000 }

const withApp = (use) => async (server, size) => {
  const app = await connect(`fenbu://${server.address}`)
  return await use(app, size).finally(() => app.close())
}

export const rows = {
  'one large znode': {
    below: 1_000_000,
    above: MIB,
    refusal: /COORDINATION_PACKET_TOO_LARGE/,
    send: withApp((app, bytes) => app.coordination.create('/a', new Uint8Array(bytes), PATIENT)),
    stored: withApp(async (app) => (await app.coordination.exists('/a'))?.dataLength ?? 0),
  },
  'many znodes in one multi': {
    below: 18_000,
    above: 21_000,
    refusal: /COORDINATION_PACKET_TOO_LARGE/,
    send: withApp((app, count) =>
      app.coordination.multi(
        listOf(count, (at) => ({ type: 'create', path: `/n${at}`, data: new Uint8Array() })),
        PATIENT,
      ),
    ),
    stored: withApp(
      async (app) =>
        (await app.coordination.children('/')).children.filter((name) => /^n\d/.test(name)).length,
    ),
  },
  'a tree that is larger than the heap': {
    covers: ['server CoordinationServerOptions.maxTreeBytes'],
    flags: ['--max-tree-bytes', '280MB'],
    below: 265,
    above: 272,
    refusal: /COORDINATION_QUOTA_EXCEEDED/,
    send: withApp(async (app, count) => {
      for (let at = 0; at < count; at++)
        await app.coordination.create(`/n${at}`, new Uint8Array(1e6), PATIENT)
    }),
  },
  'one large value of a data set': {
    below: 1.25 * MIB - 64,
    above: 1.25 * MIB,
    refusal: /KV_VALUE_TOO_LARGE/,
    send: withApp((app, bytes) => app.kv('a').put('a', 'x'.repeat(bytes), PATIENT)),
    stored: withApp(async (app) => (await app.kv('a').get('a', PATIENT))?.value.length ?? 0),
  },
  'large values up to half of the heap': filling({ below: 120, above: 135 }, 1, 'x'.repeat(MIB)),
  'small values up to half of the heap': filling({ below: 6_400, above: 6_800 }, 128, 0),
}

/** The sizes count writes. */
function filling(sizes, keysPerWrite, value) {
  return {
    ...sizes,
    covers: ['server ServerOptions.kv.maxBytes'],
    flags: ['--max-data-bytes', '128MiB'],
    refusal: /KV_FULL/,
    send: withApp(async (app, count) => {
      const map = app.kv('a')
      const write = (at) =>
        map.write(
          listOf(keysPerWrite, (key) => ({ type: 'put', key: `${at}/${key}`, value })),
          PATIENT,
        )
      for (let at = 0; at < count; at += 5) await Promise.all(listOf(5, (next) => write(at + next)))
    }),
  }
}
