import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { etcdKeysBelow, openEtcd } from '../../src/platform/engines/etcd/index.ts'
import type { TlsOptions } from '../../src/platform/host/index.ts'
import { freePort } from '../free-port.ts'
import { engineFolder } from './engine-folder.ts'
import { startEngine } from './engine-process.ts'

const PROGRAM = '/usr/bin/etcd'

export interface RealEtcd {
  readonly url: string
  /** As a crash and a start: what it kept in memory is gone. */
  restart(): Promise<void>
  pid(): number
  kill(): Promise<void>
  /** Deletes the data of a server that was killed. */
  wipe(): Promise<void>
  start(): Promise<void>
  stop(): Promise<void>
}

/**
 * A real etcd of one server on free ports of the loopback and a temporary folder; with `tls`, the files of a certificate and
 * its key, it speaks nothing else to clients.
 */
export async function startRealEtcd(tls?: {
  readonly cert: string
  readonly key: string
}): Promise<RealEtcd> {
  const folder = await engineFolder('etcd')
  const [port, peerPort] = [await freePort(), await freePort()]
  const [client, peer] = [`http${tls ? 's' : ''}://127.0.0.1:${port}`, `http://127.0.0.1:${peerPort}`]
  const options = {
    'data-dir': folder,
    'listen-client-urls': client,
    'advertise-client-urls': client,
    'listen-peer-urls': peer,
    'initial-advertise-peer-urls': peer,
    'initial-cluster': `default=${peer}`,
    ...(tls && { 'cert-file': tls.cert, 'key-file': tls.key }),
  }
  const start = () => startEtcd(options)
  let running = await start()
  return {
    url: `etcd://127.0.0.1:${port}`,
    pid: () => running.pid,
    kill: () => running.end(),
    wipe: () => rm(join(folder, 'member'), { recursive: true }),
    async start() {
      running = await start()
    },
    async restart() {
      await running.end()
      running = await start()
    },
    async stop() {
      await running.end()
      await rm(folder, { recursive: true, force: true })
    },
  }
}

/** A cluster of three members. */
export async function startRealEtcdCluster() {
  const folder = await engineFolder('etcd')
  const address = async () => `127.0.0.1:${await freePort()}`
  const members = await Promise.all(
    ['a', 'b', 'c'].map(async (name) => ({ name, host: await address(), peer: `http://${await address()}` })),
  )
  const start = async ({ name, host, peer }) => {
    const options = {
      name,
      'data-dir': join(folder, name),
      'listen-client-urls': `http://${host}`,
      'advertise-client-urls': `http://${host}`,
      'listen-peer-urls': peer,
      'initial-advertise-peer-urls': peer,
      'initial-cluster': members.map((member) => `${member.name}=${member.peer}`).join(),
    }
    return { host, kill: (await startEtcd(options)).end }
  }
  const running = await Promise.all(members.map(start))
  return {
    members: running,
    async stop() {
      await Promise.all(running.map((member) => member.kill()))
      await rm(folder, { recursive: true, force: true })
    },
  }
}

function startEtcd(options: Record<string, string>) {
  const args = Object.entries(options).map(([name, value]) => `--${name}=${value}`)
  return startEngine(PROGRAM, args, (output) => /serving (insecure )?client requests/.test(output))
}

/**
 * Enables authentication, with the users `root` and `shop`. The role of `shop` may read and write the keys below
 * `directories`, and nothing else. Returns the URL of that user.
 */
export async function enableEtcdAuth(
  url: string,
  { password = 'secret', directories = ['fenbu', '/fenbu'], tls = undefined as TlsOptions | undefined } = {},
): Promise<string> {
  await using admin = openEtcd(url, tls)
  const call = (path, request) => admin.call(path, request, { timeoutMs: 60_000 })
  for (const name of ['root', 'shop']) {
    await call('auth/user/add', { name, password })
    await call('auth/role/add', { name })
    await call('auth/user/grant', { user: name, role: name })
  }
  for (const directory of directories)
    await call('auth/role/grant', {
      name: 'shop',
      perm: { permType: 'READWRITE', ...etcdKeysBelow(directory) },
    })
  await call('auth/enable', {})
  return url.replace('//', `//shop:${encodeURIComponent(password)}@`)
}
