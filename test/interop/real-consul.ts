import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { freePort } from '../free-port.ts'
import { condaPrefix } from './conda.ts'
import { engineFolder } from './engine-folder.ts'
import { startEngine } from './engine-process.ts'

export interface RealConsulOptions {
  /** Enables ACLs, which deny by default, with this management token. */
  readonly token?: string
  /** Files of a certificate and its key. The API is then served over TLS only. */
  readonly tls?: { readonly cert: string; readonly key: string }
  /** The `gossipPort` of a server. The agent is then a client of that server. */
  readonly join?: number
}

/** Gossip needs the UDP port too, which `freePort` keeps bound. Its reservation stands for a port below its range. */
async function freeGossipPort(): Promise<number> {
  const port = await freePort()
  return port < 22_000 ? port - 6_000 : freeGossipPort()
}

/** A real Consul agent on free ports of the loopback, by default a single server. It contacts no other host. */
export async function startRealConsul({ token, tls, join: server }: RealConsulOptions = {}) {
  const program = join(condaPrefix('consul'), 'bin/consul')
  const folder = await engineFolder('consul')
  const [port, gossipPort, rpcPort] = [await freePort(), await freeGossipPort(), await freePort()]
  const settings = [
    `data_dir = "${folder}/data"`,
    `node_name = "agent-${port}"`,
    'bind_addr = "127.0.0.1"',
    'client_addr = "127.0.0.1"',
    'disable_update_check = true',
    'disable_anonymous_signature = true',
    'disable_coordinates = true',
    'performance { raft_multiplier = 1 }',
    `ports { http = ${tls ? -1 : port}, https = ${tls ? port : -1}, serf_lan = ${gossipPort}, server = ${rpcPort}, dns = -1, grpc = -1, serf_wan = -1 }`,
    ...(server ? [`retry_join = ["127.0.0.1:${server}"]`] : ['server = true', 'bootstrap = true']),
    ...(tls ? [`cert_file = "${tls.cert}"`, `key_file = "${tls.key}"`] : []),
    ...(token
      ? [
          `acl { enabled = true, default_policy = "deny", tokens { master = "${token}", agent = "${token}" } }`,
        ]
      : []),
  ]
  const ready = server ? /Synced node info/ : token ? /marking health alive/ : /New leader elected/
  const start = () =>
    startEngine(program, ['agent', '-hcl', settings.join('\n')], (output) => ready.test(output))
  let running = await start()
  return {
    port,
    gossipPort,
    url: `consul://127.0.0.1:${port}`,
    pid: () => running.pid,
    kill: () => running.end(),
    /** Deletes the data of an agent that was killed. */
    wipe: () => rm(join(folder, 'data'), { recursive: true, force: true }),
    async start() {
      running = await start()
    },
    async stop() {
      await running.end()
      await rm(folder, { recursive: true, force: true })
    },
  }
}
