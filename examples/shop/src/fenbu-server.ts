import { play } from './role.ts'
import { readRoleOptions } from './role-options.ts'
import { serve } from './roles/server.ts'

/** Entry point of a fenbu server process, which exits with its supervisor. */
await play(async () => {
  const server = await serve(readRoleOptions('server', 'data', 'server-port', 'cluster'))
  return { ready: { url: server.url }, journeys: () => [], drain: () => server.close() }
})
