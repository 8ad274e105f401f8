import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { portOf } from './manifests.ts'
import { until } from './until.ts'

/**
 * HAProxy in the role of the client Service. Like kube-proxy, it sends new connections to the pods whose readiness probe
 * succeeds, tries no second pod, and never closes a connection by itself.
 */
export class Balancer {
  readonly #socket: string
  readonly #podNames: readonly string[]

  private constructor(socket: string, podNames: readonly string[]) {
    this.#socket = socket
    this.#podNames = podNames
  }

  /** `prefix` runs a command on the balancer's host. */
  static async start({ clientService, container, podNames }, prefix, folder: string): Promise<Balancer> {
    const [{ port, targetPort }] = clientService.spec.ports
    const { httpGet, periodSeconds, timeoutSeconds, failureThreshold } = container.readinessProbe
    const socket = join(folder, 'haproxy.socket')
    const lines = [
      'global',
      'maxconn 1000',
      `stats socket ${socket} level admin`,
      'listen fenbu',
      `bind :${port}`,
      'balance roundrobin',
      'retries 0',
      ...['connect', 'client', 'server'].map((kind) => `timeout ${kind} 1h`),
      `option httpchk GET ${httpGet.path}`,
      `timeout check ${timeoutSeconds}s`,
      `default-server check port ${portOf(container, httpGet.port)} inter ${periodSeconds}s rise 1 fall ${failureThreshold}`,
      ...podNames.map((name) => `server ${name} 127.0.0.1:${portOf(container, targetPort)} disabled`),
    ]
    writeFileSync(join(folder, 'haproxy.cfg'), `${lines.join('\n')}\n`)

    const [program, ...args] = [...prefix, 'haproxy', '-q', '-f', join(folder, 'haproxy.cfg')]
    spawn(program, args, { stdio: ['ignore', 'ignore', 'inherit'] })
    const balancer = new Balancer(socket, podNames)
    await until('HAProxy has started', () => balancer.#command('show info'))
    return balancer
  }

  /** Adds a new pod, which gets connections after its first successful probe. */
  async add(name: string, ip: string): Promise<void> {
    const changes = [`addr ${ip}`, 'state ready', 'health down']
    await this.#command(changes.map((change) => `set server fenbu/${name} ${change}`).join('; '))
  }

  async remove(name: string): Promise<void> {
    await this.#command(`set server fenbu/${name} state maint`)
  }

  /** Sends all new connections to one pod while `work` runs. */
  async onlyTo<Result>(name: string, work: () => Promise<Result>): Promise<Result> {
    const setOthers = (weight: number) =>
      this.#command(
        this.#podNames
          .filter((other) => other !== name)
          .map((other) => `set server fenbu/${other} weight ${weight}`)
          .join('; '),
      )
    await this.untilUsing(name)
    await setOthers(0)
    return await work().finally(() => setOthers(1))
  }

  async untilUsing(name: string): Promise<void> {
    await until(`the balancer uses ${name}`, async () =>
      assert.match(await this.#command('show stat'), new RegExp(`^fenbu,${name},.*,UP,`, 'm')),
    )
  }

  #command(line: string): Promise<string> {
    const socket = connect(this.#socket)
    socket.write(`${line}\n`)
    return text(socket)
  }
}
