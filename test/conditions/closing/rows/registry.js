import { openRegistry } from 'fenbu/registry'
import { NAME, onEach, REGISTRIES } from '../setups.js'

async function open(url) {
  const registry = await openRegistry(url, { cacheFolder: false })
  registry.watch(NAME)
  let port = 1
  return {
    handle: registry,
    use: () => registry.register({ service: NAME, host: '127.0.0.1', port: port++ }),
  }
}

export const rows = {
  ...onEach(REGISTRIES, 'a registry', { covers: ['registry Registry.close'], open }),
  ...onEach(['postgres', 'mysql', 'fenbu'], 'a registration', {
    covers: ['registry Registration.deregister'],
    conditions: ['idle'],
    rejects: 'REGISTRY_UNREACHABLE',
    async open(url) {
      const { handle, use } = await open(url)
      return { handle: await use(), beneath: [handle] }
    },
  }),
}
