import { setMaxListeners } from 'node:events'
import { isFenbuError, runWithTimeout } from '../../platform/base/index.ts'
import { engineError } from '../../platform/engines/index.ts'
import {
  NacosEngine,
  type NacosSession,
  queryInstances,
  readConfig,
  serviceNames,
} from '../../platform/engines/nacos/index.ts'
import { formatAddress, nodeTimers } from '../../platform/host/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import type { Instance } from '../core/index.ts'
import type { ListReader, OwnRecord, ReaderEvents, RegistryDriver } from '../driver.ts'
import type { ResolvedRegistryOptions } from '../options.ts'
import type { RegistryStatus, WaitOptions } from '../registry.ts'
import type { NacosLayout } from './layout.ts'
import { NacosReader } from './nacos-reader.ts'
import { claimNames } from './name-claims.ts'
import { NameListing } from './name-listing.ts'
import { NativeNacosLayout } from './native-layout.ts'
import { OwnService } from './own-service.ts'
import { speaksHttp } from './protocols.ts'

const SERVICES_TIMEOUT_MS = 5_000
const SHARED_NAME =
  'Feign calls every instance of a name over HTTP, so give one of them another name or ?group=, or give Dubbo another app'

/** An own instance. Its signal aborts when the deregistration begins, which first shows it as draining. */
interface Own {
  readonly instance: Instance
  readonly ended: AbortSignal
}

/** The registry on Nacos, in fenbu's own layout or that of another framework. A session is one connection. */
export class NacosDriver implements RegistryDriver {
  readonly url: string
  readonly repairIntervalMs: number
  readonly #engine: NacosEngine
  readonly #layout: NacosLayout
  readonly #listing: NameListing
  readonly #place: string
  /** By id. */
  readonly #own = new Map<string, Own>()
  /** The registrations of each session, by name. */
  readonly #services = new WeakMap<NacosSession, Map<string, OwnService>>()
  #sessions = 0n

  /** Throws `ENGINE_URL_INVALID`. */
  constructor(
    url: string,
    options: ResolvedRegistryOptions,
    layout: NacosLayout = new NativeNacosLayout(options.root),
  ) {
    this.#engine = new NacosEngine(url, options.tls, { needsNaming: true })
    this.url = this.#engine.url.shown
    const { hosts, namespace, group } = this.#engine.url
    this.#place = `${hosts.map(formatAddress).sort()} ${namespace} ${group}`
    this.repairIntervalMs = options.verifyMs
    this.#layout = layout
    this.#listing = new NameListing(options.verifyMs / 2)

    this.#engine.onState(() => {
      this.#sessions++
      // Without a session `remove` is not called, and the next session must not register these with the others.
      for (const [id, { ended }] of this.#own) if (ended.aborted) this.#own.delete(id)
    })
    this.#engine.start()
  }

  get state(): RegistryStatus['state'] {
    return this.#engine.current ? 'connected' : 'down'
  }

  get session(): bigint | undefined {
    return this.#engine.current && this.#sessions
  }

  get problem(): Error | undefined {
    return this.#engine.problem
  }

  onState(listener: () => void): () => void {
    return this.#engine.onState(listener)
  }

  async ready(options: WaitOptions): Promise<void> {
    await this.#engine.session(options)
  }

  services({ signal, timeoutMs = SERVICES_TIMEOUT_MS }: WaitOptions): Promise<readonly string[]> {
    const timedOut = (): Error => this.problem ?? new Error(`no answer within ${timeoutMs} ms`)
    return runWithTimeout(nodeTimers, { signal, timeoutMs, timedOut }, async (limit) => {
      setMaxListeners(0, limit)
      const call = { signal: limit, timeoutMs }
      const session = await this.#engine.session(call)
      return await this.#layout.services({
        names: () => serviceNames(session, call),
        instances: (name) => queryInstances(session, name, call),
        config: (id) => readConfig(session, id, call),
        ignored() {},
      })
    })
  }

  record(first: Instance, _onChange: () => void, ended: AbortSignal): OwnRecord {
    const name = `${first.service} at ${formatAddress(first)}`
    const taken = claimNames(
      { place: this.#place, names: this.#layout.namesOf(first), protocol: this.#layout.protocol },
      ended,
    )
    let confirmed: { readonly instance: Instance; readonly session: NacosSession } | undefined
    const warnings = new Set<string>()
    const warnOnce = (kind: string, problem: string): void => {
      if (!warnings.has(kind)) warn(problem, { type: 'FenbuRegistry' })
      warnings.add(kind)
    }

    const write = async (instance: Instance | undefined, session: NacosSession, signal: AbortSignal) => {
      confirmed = undefined
      if (instance) this.#own.set(first.id, { instance, ended })
      else this.#own.delete(first.id)
      return await this.#inEach(first, session, async (service) => {
        await service.update(signal)
        return await service.appears(first, signal)
      })
    }
    // A registration that ends without a session has ended with it.
    const writeIfConnected = async (instance: Instance | undefined, signal: AbortSignal): Promise<void> => {
      if (this.#engine.current) await write(instance, this.#engine.current, signal)
    }

    return {
      name,
      repair: async (instance, signal) => {
        if (taken !== undefined)
          throw engineError(
            'ENGINE_REFUSED',
            `this process would have an HTTP port and an RPC port under the name ${taken}; ${SHARED_NAME}`,
          )

        const session = await this.#engine.session({ signal })
        const sessionId = this.#sessions
        signal.throwIfAborted()

        const isListed =
          confirmed?.instance === instance && confirmed.session === session
            ? await this.#inEach(first, session, (service) => service.verify(first, signal))
            : await write(instance, session, signal)
        confirmed = { instance, session }

        // Only a warning, because the mistake of another program must not keep this one from starting.
        const conflict = await this.#conflictOf(first, session, signal)
        if (conflict !== undefined) warnOnce('conflict', `${this.url}: ${conflict}; ${SHARED_NAME}`)

        if (!isListed && instance.state === 'up')
          warnOnce(
            'hidden',
            `${this.url} has accepted ${name}, but does not list it as it was registered; if an operator has disabled this address or edited its metadata, undo that in the console of Nacos`,
          )
        return sessionId
      },
      write: writeIfConnected,
      remove: (signal) => writeIfConnected(undefined, signal),
    }
  }

  reader(service: string, events: ReaderEvents): ListReader {
    return new NacosReader(this.#engine, this.#layout, this.#listing, service, events)
  }

  isRefusal(error: unknown): boolean {
    return isFenbuError(error, 'ENGINE_REFUSED')
  }

  close(): Promise<void> {
    return this.#engine.close()
  }

  /** Describes an instance of the other protocol under one of its names. */
  async #conflictOf(
    instance: Instance,
    session: NacosSession,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const isHttp = this.#layout.protocol === 'HTTP'
    for (const name of this.#layout.namesOf(instance)) {
      const listed = await queryInstances(session, name, { signal })
      const other = listed.find((one) => one.isHealthy && speaksHttp(one) !== isHttp)
      if (other !== undefined)
        return `the name ${name} also has the ${isHttp ? 'RPC' : 'HTTP'} port ${formatAddress(other)}`
    }
    return undefined
  }

  /** Runs `action` for each name of an instance, and returns true if all results are. */
  async #inEach(
    instance: Instance,
    session: NacosSession,
    action: (service: OwnService) => Promise<boolean>,
  ): Promise<boolean> {
    const results = await Promise.all(
      this.#layout.namesOf(instance).map(async (name) => {
        const result = await action(this.#serviceIn(session, name))
        const services = this.#services.get(session)
        if (services?.get(name)?.isEmpty) services.delete(name)
        return result
      }),
    )
    return results.every(Boolean)
  }

  #serviceIn(session: NacosSession, name: string): OwnService {
    const services = this.#services.get(session) ?? new Map<string, OwnService>()
    this.#services.set(session, services)

    const wanted = (): Instance[] =>
      [...this.#own.values()]
        .map(({ instance }) => instance)
        .filter((instance) => this.#layout.namesOf(instance).includes(name))
    const service = services.get(name) ?? new OwnService(session, this.#layout, name, wanted)
    services.set(name, service)
    return service
  }
}
