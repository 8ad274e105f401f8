import { type ChildProcess, execFile, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import type { BridgedNetwork } from '../processes/bridged-network.ts'
import { portOf, variablesOf } from './manifests.ts'
import { createDataVolume, writeSecretVolume } from './volumes.ts'

/** The directories of this machine that stand in for the image. */
const SYSTEM_FOLDERS = ['/bin', '/dev', '/etc', '/lib', '/lib64', '/sbin', '/usr']
const PATH = '/opt/bin:/usr/sbin:/usr/bin:/sbin:/bin'

/**
 * One pod of the StatefulSet, run from its manifest. The command is process 1 of its own PID namespace, has the pod's user
 * and variables, and can write only to its data volume. The volumes outlast a restart.
 */
export class Pod {
  readonly name: string
  /** Its DNS name, through the headless Service. */
  readonly host: string
  /** The standard error of all its processes. */
  readonly log: string[] = []
  readonly #manifests
  readonly #network: BridgedNetwork
  readonly #root: string
  readonly #variables: Record<string, string>
  #child: ChildProcess | undefined
  #ip = ''

  constructor(name: string, manifests, network: BridgedNetwork, folder: string, serviceLinks) {
    this.name = name
    this.host = `${name}.${manifests.statefulSet.spec.serviceName}`
    this.#manifests = manifests
    this.#network = network
    this.#root = join(folder, name)
    this.#variables = { PATH, HOSTNAME: name, ...serviceLinks, ...variablesOf(manifests.container, name) }

    this.#createImage()
    this.createDataVolumes()
  }

  get ip(): string {
    return this.#ip
  }

  get isRunning(): boolean {
    return this.#child?.exitCode === null && this.#child.signalCode === null
  }

  /** Gives the pod empty volumes for its claims, in place of those that it has. */
  createDataVolumes(): void {
    const { statefulSet, podSpec } = this.#manifests
    for (const { metadata } of statefulSet.spec.volumeClaimTemplates)
      createDataVolume(this.#mountPathOf(metadata.name), podSpec.securityContext.fsGroup)
  }

  /** `secrets` has the paths of each secret's files, by its name. */
  mountSecrets(secrets: ReadonlyMap<string, readonly string[]>): void {
    const { volumes, securityContext } = this.#manifests.podSpec
    for (const { name, secret } of volumes) {
      const files = secrets.get(secret.secretName)!
      writeSecretVolume(this.#mountPathOf(name), files, secret.defaultMode, securityContext.fsGroup)
    }
  }

  /** Starts the container on a new host. */
  start(ip: string): void {
    this.#ip = ip
    this.#network.add(this.name, ip)
    const [program, ...args] = this.#inContainer(this.#manifests.container.command)
    this.#child = spawn(program, args, { env: this.#variables, stdio: ['ignore', 'ignore', 'pipe'] })
    createInterface(this.#child.stderr!).on('line', (line) => this.log.push(line))
  }

  /** Like `kubectl exec`. Returns the standard output. */
  async exec(command: readonly string[]): Promise<string> {
    const [program, ...args] = this.#inContainer(command)
    return (await promisify(execFile)(program, args, { env: this.#variables })).stdout
  }

  /** Sends the request of a probe, such as `readinessProbe`, and returns the status. */
  async probe(kind: string): Promise<number> {
    const { container } = this.#manifests
    const { httpGet, timeoutSeconds } = container[kind]
    const url = `http://${this.#ip}:${portOf(container, httpGet.port)}${httpGet.path}`
    const response = await fetch(url, { signal: AbortSignal.timeout(timeoutSeconds * 1000) })
    await response.text()
    return response.status
  }

  /** Sends SIGTERM, and SIGKILL after the grace period. Returns the exit code, or null if the process was killed. */
  async terminate(): Promise<number | null> {
    const graceMs = this.#manifests.podSpec.terminationGracePeriodSeconds * 1000
    const timer = setTimeout(() => this.#child!.kill('SIGKILL'), graceMs)
    const closed = once(this.#child!, 'close')
    // The child is `unshare`, which does not forward signals to the command.
    process.kill(Number(execFileSync('pgrep', ['--parent', `${this.#child!.pid}`])), 'SIGTERM')
    const [code] = await closed
    clearTimeout(timer)
    this.#network.remove(this.name)
    return code
  }

  /** The host loses its link before the process dies, so no connection is closed. */
  async vanish(): Promise<void> {
    this.#network.remove(this.name)
    this.#child!.kill('SIGKILL')
    await once(this.#child!, 'close')
  }

  #inContainer(command: readonly string[]): string[] {
    const { runAsUser, runAsGroup, fsGroup } = this.#manifests.podSpec.securityContext
    const groups = fsGroup === undefined ? '--clear-groups' : `--groups=${fsGroup}`
    return [
      ...this.#network.prefix(this.name),
      ...['unshare', '--pid', '--kill-child', '--mount-proc', `--root=${this.#root}`],
      ...['setpriv', `--reuid=${runAsUser}`, `--regid=${runAsGroup}`, groups, '--no-new-privs'],
      // A change of the user clears the signal that `--kill-child` has set.
      '--pdeathsig=KILL',
      ...command,
    ]
  }

  #createImage(): void {
    mkdirSync(join(this.#root, 'proc'), { recursive: true })
    for (const folder of SYSTEM_FOLDERS.filter(existsSync)) this.#bind(folder, folder)
    this.#bind(dirname(process.execPath), '/opt/node')
    this.#bind(process.cwd(), '/opt/fenbu')

    mkdirSync(join(this.#root, 'opt/bin'))
    const script = '#!/bin/sh\nexec /opt/node/node /opt/fenbu/dist/cli/main.js "$@"\n'
    writeFileSync(join(this.#root, 'opt/bin/fenbu'), script, { mode: 0o755 })
  }

  #bind(source: string, target: string): void {
    execFileSync('mount', ['--rbind', '--mkdir', '--read-only', source, join(this.#root, target)])
  }

  #mountPathOf(volume: string): string {
    const { mountPath } = this.#manifests.container.volumeMounts.find(({ name }) => name === volume)
    return join(this.#root, mountPath)
  }
}
