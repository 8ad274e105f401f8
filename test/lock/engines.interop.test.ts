import {
  sharedEtcd,
  sharedMariaDb,
  sharedPostgres,
  sharedRedis,
  sharedZooKeeper,
} from '../interop/shared-engines.ts'
import { describeLocks } from './contract.ts'

const ENGINES = {
  ZooKeeper: sharedZooKeeper,
  etcd: sharedEtcd,
  PostgreSQL: sharedPostgres,
  MariaDB: sharedMariaDb,
  Redis: sharedRedis,
}

for (const [name, start] of Object.entries(ENGINES))
  describeLocks(name, async () => {
    const { url, stop } = await start()
    return { url, stop, fences: name !== 'Redis', keepsOrder: name !== 'etcd' }
  })
