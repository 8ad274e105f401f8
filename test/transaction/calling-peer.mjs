// One of two processes whose transactions call each other while they hold a connection. It sends its address, receives that of
// its peer, and sends the errors of its transactions.
import { once } from 'node:events'
import pg from 'pg'
import { openRegistry } from '../../dist/registry/index.js'
import { createRpcClient, createRpcServer } from '../../dist/rpc/index.js'
import { connect } from '../../dist/transaction/index.js'

process.on('disconnect', () => process.exit(1))
const [url, size] = process.argv.slice(2)
const pool = new pg.Pool({ connectionString: url, max: Number(size) })
const transactions = await connect({ log: url, databases: { pool } })
const read = async (tx) => void (await (await tx.use(pool)).query('select 1'))

const server = await createRpcServer({ host: '127.0.0.1' })
await server.provide('peer', { read: transactions.guarded(pool, read) })
process.send(server.address)

const [{ host, port }] = await once(process, 'message')
const registry = await openRegistry(`static:peer=${host}:${port}`)
const peer = createRpcClient({ registry, timeoutMs: 60_000 }).service('peer')
const step = transactions.step('read', { action: (_, call) => peer.with(call).read(), cancel() {} })

const run = () => transactions.run((tx) => read(tx).then(() => tx.call(step, null)))
const results = await Promise.allSettled(Array.from({ length: 10 * size }, run))
process.send(results.flatMap(({ reason }) => reason?.message ?? []))
