import { etcdKey, etcdKeysBelow, openEtcd } from '../../../../../src/platform/engines/etcd/index.ts'
import { enableEtcdAuth, startRealEtcd, startRealEtcdCluster } from '../../../../interop/real-etcd.ts'
import { CLIENT_TLS, SERVER_FILES } from '../../certificates.ts'
import { rightsOf } from '../rights.ts'
import { behindRelay, commonConditions, type EngineTable } from '../suite.ts'
import { eventually, notYetUnless } from '../waiting.ts'

const start = async (own) => own(await startRealEtcd())

export const ETCD: EngineTable = {
  name: 'etcd',
  modules: ['locks', 'ids', 'registry', 'rules', 'data sets'],
  conditions: {
    ...commonConditions(start),
    'full store': {
      refused: ['acquire', 'take id', 'register', 'update instance', 'set rules', 'put'],
      reason: /database space exceeded/,
      reports: ['registry'],
      async start(own) {
        const { url } = await start(own)
        const memberID = (await call(url, 'maintenance/status')).header.member_id
        // A member raises this alarm when it reaches its quota.
        const alarm = (action) => call(url, 'maintenance/alarm', { action, memberID, alarm: 'NOSPACE' })
        return { url, begin: () => alarm('ACTIVATE'), end: () => alarm('DEACTIVATE') }
      },
    },
    'read-only store': 'It refuses writes only when it is full.',
    'lagging standby': 'A server that lacks an acknowledged write cannot be elected.',
    'planned failover': {
      async start(own) {
        const { members } = own(await startRealEtcdCluster())
        const urls = members.map(({ host }) => `etcd://${host}`)
        const [first, second] = await Promise.all(
          urls.map(async (url) => (await call(url, 'maintenance/status')).header.member_id),
        )
        const elect = (targetID) =>
          eventually('the transfer of leadership', async () => {
            // Only the leader accepts the request.
            for (const url of urls)
              await withClient(url, (etcd) =>
                etcd.call('maintenance/transfer-leadership', { targetID }),
              ).catch(() => {})
            notYetUnless(
              (await call(urls[0], 'maintenance/status')).leader === targetID,
              'another member leads',
            )
          })
        await elect(first)
        return {
          url: `etcd://${members.map(({ host }) => host).join()}`,
          failOver: () => elect(second).then(members[0].kill),
        }
      },
    },
    compaction: {
      async start(own) {
        const etcd = await start(own)
        const compact = async () => {
          const { revision } = (await call(etcd.url, 'kv/range', etcdKey('any'))).header
          await withClient(etcd.url, (client) =>
            client.call('kv/compaction', { revision, physical: true }, { timeoutMs: 60_000 }),
          )
        }
        return { ...(await behindRelay(own, etcd)), compact }
      },
    },
    'documented rights': {
      async start(own) {
        const { url } = await start(own)
        await enableEtcdAuth(url, { directories: [] })
        const urlOf = (user) => url.replace('//', `//${user}:secret@`)
        const grant = async (module) => {
          const name = module.replace(' ', '-')
          await addUser(urlOf('root'), name, rightsOf('etcd', module))
          return urlOf(name)
        }
        return { url: urlOf('root'), grant }
      },
    },
    'private authority': {
      async start(own) {
        const { url } = own(await startRealEtcd(SERVER_FILES))
        return { url, tls: CLIENT_TLS, adminTls: CLIENT_TLS }
      },
    },
  },
}

/** Each right holds the arguments of `etcdctl role grant-permission`. */
function addUser(adminUrl, name, rights) {
  return withClient(adminUrl, async (admin) => {
    const call = (path, request) => admin.call(`auth/${path}`, request, { timeoutMs: 60_000 })
    await call('user/add', { name, password: 'secret' })
    await call('role/add', { name })
    await call('user/grant', { user: name, role: name })
    for (const right of rights) {
      const [, type, directory] = /^--prefix (\w+) (.+)\/$/.exec(right)
      await call('role/grant', { name, perm: { permType: type.toUpperCase(), ...etcdKeysBelow(directory) } })
    }
  })
}

async function withClient(url, work) {
  await using client = openEtcd(url)
  return await work(client)
}

/** Repeats a request until it succeeds. */
function call(url, path, request = {}) {
  return eventually(path, () => withClient(url, (client) => client.call(path, request)))
}
