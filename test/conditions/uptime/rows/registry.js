import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { openRegistry } from 'fenbu/registry'
import { closing, defer, uniqueName } from '../../cell.js'
import { onEach } from '../engines.js'
import { ignore } from '../setups.js'

const ENGINES = ['fenbu', 'redis', 'postgres', 'mysql', 'etcd', 'consul']

const registering = (open, hasNewServices) => async (url) => {
  const registry = closing(await open(url, { cacheFolder: false }))
  const lasting = uniqueName()
  await registry.watch(lasting).ready()
  let port = 1

  async function run(name, signal) {
    const service = hasNewServices ? name : lasting
    const watch = registry.watch(service)
    try {
      watch.subscribe(ignore)
      await watch.ready({ signal })
      // The registry only stores the address, and nothing connects to it.
      const registration = await registry.register({ service, host: '127.0.0.1', port: port++ }, { signal })
      await registration.update({ weight: 2 }, { signal }).finally(() => registration.deregister())
    } finally {
      watch.close()
    }
  }
  return { run }
}

/** Adds a `settle` that closes the idle sockets of the HTTP pool, whose number varies with the watches that end. */
const withoutIdleSockets = (open) => async (url) => {
  const agents = new Set()
  const addAgent = ({ request }) => agents.add(request.agent)
  subscribe('http.client.request.start', addAgent)
  defer(() => unsubscribe('http.client.request.start', addAgent))

  function settle() {
    const idle = [...agents].flatMap(({ freeSockets }) => Object.values(freeSockets).flat())
    return Promise.all(idle.map((socket) => once(socket.destroy(), 'close')))
  }
  return { ...(await open(url)), settle }
}

export const rows = {
  ...onEach(ENGINES, 'new instances', {
    covers: [
      'registry OpenedRegistry.register',
      'registry Registration.update',
      'registry Registration.deregister',
    ],
    reconnects: true,
    on: { consul: { open: withoutIdleSockets(registering(openRegistry, false)) } },
    open: registering(openRegistry, false),
  }),
  ...onEach(ENGINES, 'new services', {
    covers: ['registry OpenedRegistry.watch', 'registry ServiceWatch.subscribe'],
    // The two container znodes of a service stay until the server's next scans.
    on: {
      fenbu: { keeps: { engineObjects: [2, 2] } },
      consul: { open: withoutIdleSockets(registering(openRegistry, true)) },
    },
    open: registering(openRegistry, true),
  }),
}
