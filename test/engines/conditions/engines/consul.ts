import { openConsul } from '../../../../src/engines/index.ts'
import { startRealConsul } from '../../../interop/real-consul.ts'
import { commonConditions, type EngineTable } from '../suite.ts'
import { eventually } from '../waiting.ts'

const TOKEN = '5ad1c0de-0000-4000-8000-000000000001'
/** The permissions of the registry guide. */
const RIGHTS = `service_prefix "" { policy = "write" }
node_prefix "" { policy = "read" }
key_prefix "fenbu/" { policy = "write" }`

export const CONSUL: EngineTable = {
  name: 'Consul',
  modules: ['registry', 'rules'],
  conditions: {
    ...commonConditions(async (own) => own(await startRealConsul())),
    'full store': 'It has no quota.',
    'read-only store': 'It has no such mode.',
    'lagging standby': 'A server that lacks an acknowledged write cannot be elected.',
    'planned fail-over': 'Not tested. It needs three servers.',
    compaction: 'Its clients do not read a history.',
    'documented rights': {
      async start(own) {
        const { url } = own(await startRealConsul({ token: 'root' }))
        const adminUrl = url.replace('//', '//root@')
        await using admin = openConsul(adminUrl)
        await eventually('the policy', () => admin.put('acl/policy', { Name: 'shop', Rules: RIGHTS }))
        await admin.put('acl/token', { SecretID: TOKEN, Policies: [{ Name: 'shop' }] }, { timeoutMs: 60_000 })
        return { url: url.replace('//', `//${TOKEN}@`), adminUrl }
      },
    },
  },
}
