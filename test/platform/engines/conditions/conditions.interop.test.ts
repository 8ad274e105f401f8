import { ETCD } from './engines/etcd.ts'
import { POSTGRES } from './engines/postgres.ts'
import { REDIS } from './engines/redis.ts'
import { describeConditions } from './suite.ts'

describeConditions([REDIS], { concurrent: true })
describeConditions([POSTGRES, ETCD], { concurrent: true, only: (name) => name !== 'private authority' })
