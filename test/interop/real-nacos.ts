import { execFileSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { vi } from 'vitest'
import { NacosEngine, readConfig, replaceConfig } from '../../src/platform/engines/nacos/index.ts'
import { freePort } from '../free-port.ts'
import { freeNacosPort } from '../nacos/ports.ts'
import { engineFolder } from './engine-folder.ts'
import { startEngine } from './engine-process.ts'
import { givenNacos, isRnacos } from './given-nacos.ts'

const RNACOS_VERSION = '0.8.8'

/** The first build takes longer than a test may, so it happens when this module is loaded. */
const RNACOS = isRnacos && buildRnacos()

/** Returns the server that `NACOS_URL` names, or else starts r-nacos, which implements Nacos's protocol. */
export function startRealNacos() {
  return isRnacos ? startRnacos() : givenNacos()
}

async function startRnacos() {
  const folder = await engineFolder('rnacos')
  const port = await freeNacosPort()
  const settings = {
    SDK_HOST: '127.0.0.1',
    CONSOLE_HOST: '127.0.0.1',
    HTTP_PORT: port,
    HTTP_CONSOLE_PORT: await freePort(),
    HTTP_WORKERS: 1,
    DATA_DIR: folder,
    // Otherwise it keeps the first metadata of an address, and ignores every update.
    NAMING_INSTANCE_METADATA_PERSISTENCE_ENABLE: false,
    ENABLE_OPEN_API_AUTH: true,
    API_LOGIN_ONE_MINUTE_LIMIT: 100_000,
    INIT_ADMIN_USERNAME: 'admin',
    INIT_ADMIN_PASSWORD: 'secret',
  }
  const variables = Object.entries(settings).map(([name, value]) => `RNACOS_${name}=${value}`)
  const url = `nacos://admin:secret@127.0.0.1:${port}`

  const start = async () => {
    const args = [...variables, 'RUST_LOG=info', RNACOS]
    const started = await startEngine('/usr/bin/env', args, (output) => output.includes('rnacos started'))
    await vi.waitFor(() => write(url), { timeout: 60_000, interval: 100 })
    return started
  }
  let running = await start()
  return {
    url,
    kill: () => running.end(),
    async start() {
      running = await start()
    },
    async stop() {
      await running.end()
      await rm(folder, { recursive: true, force: true })
    },
  }
}

/** It listens before it has elected itself and created its account. */
async function write(url: string) {
  const engine = new NacosEngine(url)
  const id = { dataId: 'ready', group: 'test' }
  try {
    const session = await engine.session()
    const change = { before: await readConfig(session, id, {}), content: randomUUID(), type: 'text' } as const
    await replaceConfig(session, id, change, {})
  } finally {
    await engine.close()
  }
}

/** Returns the path of the program, which Cargo builds once for a machine. */
function buildRnacos(): string {
  const root = join(homedir(), '.cache', 'fenbu-engines', `rnacos-${RNACOS_VERSION}`)
  const program = join(root, 'bin/rnacos')
  if (!existsSync(program))
    execFileSync('cargo', [
      'install',
      'rnacos',
      '--version',
      RNACOS_VERSION,
      '--locked',
      '--debug',
      '--root',
      root,
    ])
  return program
}
