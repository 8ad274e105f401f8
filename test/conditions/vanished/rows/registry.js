import { closing } from '../../cell.js'
import { BY_URL } from '../clients.js'
import { firstStart, onEngines, sameCall, TIMEOUT_MS } from '../scenario.js'

const WRITE = /(into|update|delete from) \S*fenbu_registry/

async function open({ url }) {
  const { openRegistry } = await import('fenbu/registry')
  return closing(await openRegistry(url, { cacheFolder: false, sessionTimeoutMs: TIMEOUT_MS }))
}

const register = (registry, service) => registry.register({ service, host: '127.0.0.1', port: 1 })

/** The lost process vanishes in `change` of its registration, and the healthy one registers the same address. */
const registered = (change) => async (scenario) => {
  const healthy = await open(scenario.healthy)
  const registration = await register(await open(scenario.lost), 'lost')
  await scenario.vanish(WRITE, () => change(registration))
  return { unrelated: (name) => register(healthy, name), takeOver: () => register(healthy, 'lost') }
}

const row = (covers, run) => ({ covers, clients: BY_URL, run })

export const rows = onEngines({
  'first start': row(
    ['registry openRegistry', 'registry Registry.ready'],
    firstStart(async (process) => register(await open(process), 'lost')),
  ),
  register: row(['registry OpenedRegistry.register'], sameCall(open, WRITE, register)),
  update: row(
    ['registry Registration.update'],
    registered((registration) => registration.update({ weight: 5 })),
  ),
  deregister: row(
    ['registry Registration.deregister'],
    registered((registration) => registration.deregister()),
  ),
  renewal: row(
    [],
    registered(() => {}),
  ),
})
