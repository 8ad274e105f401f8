import { startRealZooKeeper } from '../../../interop/real-zookeeper.ts'
import { commonConditions, type EngineTable } from '../suite.ts'

const COMMON = commonConditions(async (own) => own(await startRealZooKeeper()))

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
    'planned fail-over': 'Not tested. It needs three servers.',
    compaction: 'Its clients do not read a history.',
    'documented rights': 'It has no roles, and no rights are documented.',
  },
}
