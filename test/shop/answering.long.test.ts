import { join } from 'node:path'
import { describe } from 'vitest'
import { effort } from '../effort.ts'
import { freePort } from '../free-port.ts'
import { type Engine, keepsAnswering } from './keeps-answering.ts'
import { Role } from './shop-process.ts'

describe('the shop on a fenbu server keeps answering', () => {
  // Longer than the session timeout.
  keepsAnswering(openServer, effort < 1 ? 5_000 : 8_000)
})

async function openServer(folder: string): Promise<Engine> {
  const port = String(await freePort())
  const open = (): Promise<Role> =>
    Role.open('fenbu-server.js', ['--data', join(folder, 'data'), '--server-port', port], folder)
  let server = await open()
  return {
    url: server.url,
    kill: () => server.kill(),
    stop: () => server.kill(),
    async start() {
      server = await open()
    },
  }
}
