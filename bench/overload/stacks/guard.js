import { govern } from 'fenbu/governance'
import { TIMEOUT_MS } from '../cases.js'
import { work } from '../work.js'

export function dial({ options }) {
  const guard = govern({ name: 'job', timeoutMs: TIMEOUT_MS.rpc, bulkhead: options })
  return (id) => guard.run(() => work(id))
}
