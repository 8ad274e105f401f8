// The data that servers store since cb9c403. Shared by the writer of the fixtures and by the tests that open them.

/** The ports of the members of each `features-NAME` fixture. Like `CLUSTER_PORTS`, they are part of the stored identities. */
export const FEATURE_SERVERS = {
  standalone: [0],
  raft: [15_441, 15_442, 15_443],
  zab: [15_444, 15_445, 15_446],
  paxos: [15_447, 15_448, 15_449],
}

/** The first round is in snapshots, and the second only in the log. */
export const ROUNDS = ['snapshot', 'log']

export const ORDER_KEYS = ['order-1', 'order-2', 'order-3', '订单-4']

/** Together these exceed the broker's memory, so it writes them to page files. */
export const LARGE_MESSAGES = Array.from({ length: 40 }, (_, number) => `${number}`.padEnd(20_000, '.'))

/** A session of a fixture must not expire. */
export const SESSION_OPTIONS = { namespace: 'default', idleTimeoutMs: 99 * 365 * 86_400_000 }

export function dataSetsOf(app) {
  const ap = (name, type) => app.kv(name, { consistency: 'ap', type })
  return {
    balances: app.kv('balances', { consistency: 'cp' }),
    visitors: ap('visitors', 'counter'),
    online: ap('online', 'set'),
    banner: ap('banner', 'register'),
    themes: ap('themes', 'map'),
  }
}

/** Sends a request to the management API, and returns the JSON of its response. */
export async function manage(port, route, body = undefined, login = 'guest:guest') {
  const [method, path] = route.split(' ')
  const headers = { authorization: `Basic ${btoa(login)}`, 'content-type': 'application/json' }
  const response = await fetch(`http://127.0.0.1:${port}/api/${path}`, {
    method,
    headers,
    body: body && JSON.stringify(body),
  })
  const text = await response.text()
  if (!response.ok) throw new Error(`${route} failed with ${response.status}: ${text}`)
  return text && JSON.parse(text)
}

/** The broker's accounts, topology and policies, and the number of messages in each partition of the ordered queue. */
export async function readBroker(port) {
  const { users, vhosts, permissions, exchanges, queues, bindings, policies, parameters } = await manage(
    port,
    'GET definitions',
  )
  const partitions = (await manage(port, 'GET queues'))
    .filter(({ name }) => name.startsWith('steps.part.'))
    .map(({ name, messages }) => ({ name, messages }))
  return {
    definitions: { users, vhosts, permissions, exchanges, queues, bindings, policies, parameters },
    partitions,
  }
}
