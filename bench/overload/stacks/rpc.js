import { openRegistry } from 'fenbu/registry'
import { createRpcClient, createRpcServer } from 'fenbu/rpc'
import pg from 'pg'
import { SLOTS, workOnPool } from '../work.js'

export async function serve({ url, options }) {
  const pool = new pg.Pool({ connectionString: url, max: SLOTS })
  const server = await createRpcServer({ host: '127.0.0.1', port: 0 })
  await server.provide('job', { run: (id) => workOnPool(pool, id) }, options)
  return server.address.port
}

export async function dial({ address }) {
  const registry = await openRegistry(`static:job=127.0.0.1:${address}`)
  const job = createRpcClient({ registry }).service('job')
  return (id) => job.run(id)
}
