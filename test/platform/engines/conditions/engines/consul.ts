import { randomUUID } from 'node:crypto'
import { openConsul } from '../../../../../src/platform/engines/consul/index.ts'
import { startRealConsul } from '../../../../interop/real-consul.ts'
import { CLIENT_TLS, SERVER_FILES } from '../../certificates.ts'
import { rightsOf } from '../rights.ts'
import { commonConditions, type EngineTable } from '../suite.ts'
import { eventually } from '../waiting.ts'

export const CONSUL: EngineTable = {
  name: 'Consul',
  modules: ['registry', 'rules'],
  conditions: {
    ...commonConditions(async (own) => own(await startRealConsul())),
    'full store': 'It has no quota.',
    'read-only store': 'It has no such mode.',
    'lagging standby': 'A server that lacks an acknowledged write cannot be elected.',
    'planned failover': 'Not tested. It needs three servers.',
    compaction: 'Its clients do not read a history.',
    'documented rights': {
      async start(own) {
        const { url } = own(await startRealConsul({ token: 'root' }))
        const adminUrl = url.replace('//', '//root@')
        const grant = async (Name) => {
          await using admin = openConsul(adminUrl)
          const [SecretID, Rules] = [randomUUID(), rightsOf('Consul', Name).join('\n')]
          await eventually('the policy', () => admin.put('acl/policy', { Name, Rules }))
          await admin.put('acl/token', { SecretID, Policies: [{ Name }] }, { timeoutMs: 60_000 })
          return url.replace('//', `//${SecretID}@`)
        }
        return { url: adminUrl, grant }
      },
    },
    'private authority': {
      async start(own) {
        const { url } = own(await startRealConsul({ tls: SERVER_FILES }))
        return { url, tls: CLIENT_TLS, adminTls: CLIENT_TLS }
      },
    },
  },
}
