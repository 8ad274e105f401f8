import { describe } from 'vitest'
import {
  sharedEtcd,
  sharedMariaDb,
  sharedPostgres,
  sharedRedis,
  sharedZooKeeper,
} from '../../interop/shared-engines.ts'
import { consoleContract } from './contract.ts'
import { locksContract } from './locks-contract.ts'

describe('on ZooKeeper, RabbitMQ and PostgreSQL', () => consoleContract('engines'))

describe.each([
  ['ZooKeeper', sharedZooKeeper],
  ['etcd', sharedEtcd],
  ['PostgreSQL', sharedPostgres],
  ['MariaDB', sharedMariaDb],
  ['Redis', sharedRedis],
])('on %s', (_, engine) => locksContract(async () => (await engine()).url))
