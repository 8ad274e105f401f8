import { openRegistry } from 'fenbu/registry'
import { closing, forEach, given, uniqueName } from '../../cell.js'
import { SQL_SERVERS } from '../../setups/sql.js'
import { label } from '../kinds.js'

export const rows = forEach(SQL_SERVERS, (engine) => ({
  [`metadata on ${engine}`]: label(
    async () => {
      const registry = closing(await openRegistry(given[engine], { cacheFolder: false }))
      return async (note) => {
        const service = uniqueName()
        await registry.register({ service, host: '127.0.0.1', port: given.ports[0], metadata: { note } })
        return (await registry.watch(service).ready()).instances[0].metadata.note
      }
    },
    { needs: [engine, 'ports'] },
  ),
}))
