import { openRegistry } from 'fenbu/registry'
import { closing, given, uniqueName } from '../../cell.js'
import { label } from '../kinds.js'

export const rows = {
  'metadata on postgres': label(
    async () => {
      const registry = closing(await openRegistry(given.postgres, { cacheFolder: false }))
      return async (note) => {
        const service = uniqueName()
        await registry.register({ service, host: '127.0.0.1', port: given.ports[0], metadata: { note } })
        return (await registry.watch(service).ready()).instances[0].metadata.note
      }
    },
    { needs: ['postgres', 'ports'] },
  ),
}
