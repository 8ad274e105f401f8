// Holds a lock until it is killed.
import { connect } from '../../dist/lock/index.js'
import { redisClientOf } from './redis-client.mjs'

const [json, name, ttlMs] = process.argv.slice(2)
const to = JSON.parse(json)
await connect(typeof to === 'string' ? to : { redis: redisClientOf(to) }, { ttlMs: Number(ttlMs) }).lock(name)
process.on('disconnect', () => process.exit())
process.send('held')
