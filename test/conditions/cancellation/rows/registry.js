import { openRegistry } from 'fenbu/registry'
import { REGISTRY_DEFAULTS } from '../../../../dist/registry/options.js'
import { given } from '../../cell.js'
import { ABORTS, onEach, optionsOf, REGISTRIES } from '../setups.js'

const codes = ['REGISTRY_UNREACHABLE']
const OPTIONS = { sessionTimeoutMs: 60_000, coalesceMs: 1 }
/** On these engines a removal can overtake a write on another connection, whose record then has to expire. */
const UNORDERED = /(etcd|consul|postgres\w*|mysql):/

const instanceOf = (service) => ({ service, host: '127.0.0.1', port: 1 })

async function connected(url, own, options) {
  const registry = own(await openRegistry(url, { ...OPTIONS, ...options }))
  await registry.ready()
  return registry
}

/** Reads through a new client, because a watch keeps instances that have vanished. */
async function listed(url, service) {
  const registry = await openRegistry(url)
  const { instances } = await registry
    .watch(service)
    .ready()
    .finally(() => registry.close())
  return instances
}

async function registering({ url, direct, name, own }) {
  const registry = await connected(url, own, UNORDERED.test(url) && { sessionTimeoutMs: 10_000 })
  return {
    call: (options) => registry.register(instanceOf(name), options),
    undo: (registration) => registration.close(),
    isLeft: async () => registry.status().registrations.total > 0 || (await listed(direct, name)).length > 0,
  }
}

const IN_TWO = {
  needs: ['etcd'],
  codes,
  async open(attempt) {
    const url = [attempt.url, await attempt.network.to(given.etcd)]
    return registering({ ...attempt, url, direct: [attempt.direct, given.etcd] })
  },
}

const reading =
  (read) =>
  async ({ url = 'static:', name, own }) => {
    const registry = own(await openRegistry(url, OPTIONS))
    return { call: (options) => read(registry, options, name) }
  }
const ready = reading((registry, options) => registry.ready(options))

export const rows = {
  ...onEach(REGISTRIES, 'register', { covers: optionsOf('registry WaitOptions'), codes, open: registering }),
  ...onEach(['fenbu'], 'register on etcd and', { ...IN_TWO, conditions: ABORTS }),
  ...onEach(['fenbu'], 'register, which awaits its withdrawal, on etcd and', {
    ...IN_TWO,
    conditions: ['timeout'],
    waitsMs: REGISTRY_DEFAULTS.changeTimeoutMs,
  }),
  ...onEach(REGISTRIES, 'update', {
    gate: { fenbu: ['before'] },
    codes,
    async open({ url, direct, name, own }) {
      const registration = await (await connected(url, own)).register(instanceOf(name))
      return {
        call: (options) => registration.update({ weight: 7 }, options),
        happened: async () => (await listed(direct, name))[0].weight === 7,
      }
    },
  }),
  ...onEach(REGISTRIES, 'services', {
    codes,
    open: reading((registry, options) => registry.services(options)),
  }),
  ...onEach(['fenbu', 'etcd'], 'ready', { codes, open: ready }),
  ...onEach(['fenbu'], 'the first list', {
    codes,
    open: reading((registry, options, name) => registry.watch(name).ready(options)),
  }),
  'ready of a static registry': { conditions: ['before'], needsNoWait: true, open: ready },
}
