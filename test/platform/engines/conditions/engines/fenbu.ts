import { createHash } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type FenbuServer, startServer } from '../../../../../src/server/index.ts'
import { freePort } from '../../../../free-port.ts'
import { startBrokerCluster } from '../../../../server/broker/cluster-broker.ts'
import { CLIENT_TLS, pem } from '../../certificates.ts'
import { commonConditions, type EngineTable } from '../suite.ts'

/** A server in this process. Its `kill` closes it without draining. */
async function start(own, options = {}) {
  const [data, port] = [await mkdtemp(join(tmpdir(), 'fenbu-conditions-')), await freePort()]
  let server: FenbuServer
  const startWith = async (more = {}) => {
    server = await startServer({
      data,
      port,
      only: ['coordination', 'kv'],
      drainTimeoutMs: 0,
      ...options,
      ...more,
    })
  }
  await startWith()
  own({ stop: () => server.close().then(() => rm(data, { recursive: true, force: true })) })
  return { url: server.url, kill: () => server.close(), start: startWith }
}

export const FENBU: EngineTable = {
  name: 'fenbu',
  modules: ['sessions', 'locks', 'ids', 'registry', 'rules', 'limits', 'data sets'],
  conditions: {
    ...commonConditions(start),
    // The rules take longer than their session timeout allows for one reply.
    'slow link': { ...commonConditions(start)['slow link'], without: ['rules'] },
    'full store': {
      refused: [
        'log in',
        'create session',
        'acquire',
        'take id',
        'register',
        'update instance',
        'set rules',
        'take permit',
        'put',
      ],
      reason: /QUOTA_EXCEEDED|KV_FULL/,
      reports: ['registry', 'limits'],
      async start(own) {
        const server = await start(own)
        const restart = (limits = {}) => server.kill().then(() => server.start(limits))
        const full = { kv: { maxBytes: 1 }, coordination: { maxTreeBytes: 1 } }
        return { url: server.url, begin: () => restart(full), end: () => restart() }
      },
    },
    'read-only store': 'It refuses writes only when it is full.',
    'lagging standby': 'A server that lacks an acknowledged write cannot be elected.',
    'planned failover': {
      async start(own) {
        const cluster = await startBrokerCluster()
        own({ stop: () => cluster.stop() })
        await cluster.transferTo(0)
        const failOver = () => cluster.transferTo(1).then(() => cluster.stopMember(0))
        return { url: `fenbu://${cluster.addresses.join()}`, failOver }
      },
    },
    compaction: 'Not tested. It takes its snapshots by itself.',
    'documented rights': {
      async start(own) {
        const requireAuth = [`shop:${createHash('sha1').update('shop:secret').digest('base64')}`]
        const { url } = await start(own, { coordination: { requireAuth } })
        return { url: url.replace('//', '//shop:secret@') }
      },
    },
    'private authority': {
      also: ['queues'],
      async start(own) {
        const tls = { cert: pem('server.crt'), key: pem('server.key') }
        const { url } = await start(own, { tls, only: ['coordination', 'kv', 'mq'] })
        return { url, tls: CLIENT_TLS, adminTls: CLIENT_TLS }
      },
    },
  },
}
