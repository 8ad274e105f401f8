import { acl, connect } from '../../../../../src/coordination/internal.ts'
import { startRealZooKeeper } from '../../../../interop/real-zookeeper.ts'
import { rightsOf } from '../rights.ts'
import { behindTlsProxy, commonConditions, type EngineTable } from '../suite.ts'

const start = async (own) => own(await startRealZooKeeper())
const COMMON = commonConditions(start)
const PERMISSIONS = { c: 'create', d: 'delete', r: 'read', w: 'write', a: 'admin' }

export const ZOOKEEPER: EngineTable = {
  name: 'ZooKeeper',
  modules: ['locks', 'ids', 'registry', 'rules'],
  conditions: {
    ...COMMON,
    // The rules take longer than their session timeout allows for one reply.
    'slow link': { ...COMMON['slow link'], without: ['rules'] },
    'full store': 'Its quotas only warn by default. With a full disk it stops.',
    'read-only store': 'A server in read-only mode accepts only clients that ask for that mode.',
    'lagging standby': 'A server that lacks an acknowledged write cannot be elected.',
    'planned failover': 'Not tested. It needs three servers.',
    compaction: 'Its clients do not read a history.',
    // All modules have the same rights, and so share a user.
    'documented rights': {
      async start(own) {
        const { url } = await start(own)
        const [path, letters] = rightsOf('ZooKeeper', 'locks')[0].split(':')
        const permissions = [...letters].map((letter) => PERMISSIONS[letter])
        await using admin = connect(url)
        await admin.create(path, new Uint8Array(0), {
          acl: [acl.digest('shop', 'secret', ...permissions)],
          timeoutMs: 60_000,
        })
        await admin.setAcl('/', [acl.digest('admin', 'other', 'all')])
        return { url: url.replace('//', '//shop:secret@') }
      },
    },
    'private authority': { start: async (own) => behindTlsProxy(own, (await start(own)).url) },
  },
}
