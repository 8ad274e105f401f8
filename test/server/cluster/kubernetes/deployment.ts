import assert from 'node:assert/strict'
import { exec, execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { type AdminRequest, askServer } from '../../../../src/server/cluster/peers/index.ts'
import { BridgedNetwork } from '../processes/bridged-network.ts'
import { Balancer } from './balancer.ts'
import { documentedCommands, readManifests, serviceLinks } from './manifests.ts'
import { Pod } from './pod.ts'
import { until } from './until.ts'

export const PASSWORD = 'a-long-password'

const FOLDER = '/run/deployment'
const SUBNET = '10.244.0'
const SERVICE_IP = `${SUBNET}.253`
const OWN_IP = `${SUBNET}.254`
const HOSTS_FILE_BYTES = 512

/**
 * The manifests on hosts of their own, with the work that Kubernetes would do: names, secrets, probes and the Service. This
 * process is the clients' host. It must have its own network, mount and PID namespaces, whose end removes everything.
 */
export class Deployment {
  readonly network = new BridgedNetwork('hub')
  readonly pods: Pod[] = []
  readonly #manifests = readManifests()
  readonly #names = new Map<string, string>()
  #balancer: Balancer | undefined
  #lastHost = 0

  get balancer(): Balancer {
    return this.#balancer!
  }

  /** Creates everything, but starts no pod. */
  async create(): Promise<void> {
    assert.equal(process.pid, 1, 'this program must run in namespaces of its own')
    process.umask(0o022)
    execFileSync('mount', ['-t', 'tmpfs', 'run', '/run'])
    mkdirSync(FOLDER)
    this.#replaceSystemFile('nsswitch.conf', 'hosts: files\n')
    this.#replaceSystemFile('hosts', '')

    const { clientService, podNames } = this.#manifests
    this.network.open(OWN_IP)
    this.network.add('balancer', SERVICE_IP)
    this.#balancer = await Balancer.start(this.#manifests, this.network.prefix('balancer'), FOLDER)
    this.#setName(clientService.metadata.name, SERVICE_IP)

    const links = serviceLinks(clientService, SERVICE_IP)
    Object.assign(process.env, links)
    for (const name of podNames) this.pods.push(new Pod(name, this.#manifests, this.network, FOLDER, links))
    for (const command of [...documentedCommands('npx'), ...documentedCommands('openssl')])
      await this.shell(command)
    this.applySecrets()
  }

  /** Runs an operator's command in the directory that has the files of the secrets. */
  async shell(command: string): Promise<void> {
    const local = command.replace('npx fenbu', `"${process.execPath}" "${resolve('dist/cli/main.js')}"`)
    const running = promisify(exec)(local, { cwd: FOLDER })
    if (command.includes('user add')) running.child.stdin!.end(PASSWORD)
    await running
  }

  /** Reads one of the operator's files. */
  read(file: string): string {
    return readFileSync(join(FOLDER, file), 'utf8')
  }

  /** Puts the operator's files into the secrets that the documented commands create, and those into the pods. */
  applySecrets(): void {
    const secrets = new Map<string, string[]>()
    for (const command of documentedCommands('kubectl create secret generic ')) {
      const [name, ...flags] = command.split(' ').slice(4)
      const files = flags.map((flag) => join(FOLDER, flag.replace('--from-file=', '')))
      secrets.set(name, files)
    }
    for (const pod of this.pods) pod.mountSecrets(secrets)
  }

  /** Starts a pod at a new IP address. As behind a DNS cache, its name leads there only after the server has started. */
  async start(pod: Pod): Promise<void> {
    pod.start(`${SUBNET}.${++this.#lastHost}`)
    await this.balancer.add(pod.name, pod.ip)
    await until(`${pod.name} has started`, async () => assert.equal(await pod.probe('startupProbe'), 200))
    this.#setName(pod.host, pod.ip)
  }

  /** Deletes a pod, as an update or an eviction does. Returns its exit code. */
  async delete(pod: Pod): Promise<number | null> {
    await this.balancer.remove(pod.name)
    const code = await pod.terminate()
    this.#setName(pod.host, undefined)
    return code
  }

  async untilReady(pods: readonly Pod[] = this.pods): Promise<void> {
    for (const pod of pods) {
      await until(`${pod.name} is ready`, async () => assert.equal(await pod.probe('readinessProbe'), 200))
      await this.balancer.untilUsing(pod.name)
    }
  }

  /** Makes a member the leader of all replica groups, so that its fault affects them all. */
  async lead(pod: Pod): Promise<void> {
    await until(`${pod.name} leads all groups`, async () => {
      const { nodeId } = await this.#ask(pod, { ask: 'report' })
      await this.#ask(pod, { ask: 'transfer', node: nodeId })
      const { groups } = await this.#ask(pod, { ask: 'report' })
      const led = groups.filter(({ role }) => role === 'leader').map(({ name }) => name)
      assert.deepEqual(led.sort(), ['coordination', 'data', 'kv', 'mq'])
    })
  }

  #ask(pod: Pod, request: AdminRequest) {
    const { secret } = JSON.parse(this.read('users.json'))
    const tls = { ca: this.read('ca.crt'), cert: this.read('tls.crt'), key: this.read('tls.key') }
    const [{ port }] = this.#manifests.headlessService.spec.ports
    return askServer(`${pod.host}:${port}`, request, { credentials: { secret, tls } })
  }

  /** Overwrites the hosts file in place and at a fixed length, because all hosts have it mounted and read it at any time. */
  #setName(name: string, ip: string | undefined): void {
    if (ip === undefined) this.#names.delete(name)
    else this.#names.set(name, ip)
    const lines = [...this.#names].map(([host, address]) => `${address} ${host}\n`)
    writeFileSync(join(FOLDER, 'hosts'), lines.join('').padEnd(HOSTS_FILE_BYTES, '\n'), { flag: 'r+' })
  }

  #replaceSystemFile(name: string, content: string): void {
    writeFileSync(join(FOLDER, name), content)
    execFileSync('mount', ['--bind', join(FOLDER, name), join('/etc', name)])
  }
}
