// The deep run repeats this file on MySQL and Valkey.
import { afterAll } from 'vitest'
import { startRealRedis } from '../../interop/real-redis.ts'
import { reentryCells } from './suite.ts'

// Ids refuse a Redis that does not sync its writes.
const redis = await startRealRedis(['--appendonly', 'yes', '--appendfsync', 'always'])
afterAll(() => redis.stop())

await reentryCells(({ needs }) => needs.includes('mysql') || needs.includes('redis'), {
  redis: () => redis.url,
})
