import { checkFunction } from '../../platform/base/index.ts'
import { engineError } from '../../platform/engines/index.ts'
import {
  type CallContext,
  Changes,
  type CoordinationClient,
  notifyListener,
  OPERATION_METHODS,
  type OperationMethods,
  type WatchListener,
} from '../internal.ts'

type ClientState = CoordinationClient['state']

/**
 * Creates one user's handle of a shared coordination client. After `close()`, calls on this handle fail with
 * `ENGINE_CLOSED`, and other handles keep working. The session ends with the last handle.
 */
export function sharedClient(client: CoordinationClient, release: () => Promise<void>): CoordinationClient {
  return SharedClient.open(client, release)
}

type Method = (...args: never[]) => Promise<unknown>

class SharedClient implements Omit<CoordinationClient, keyof OperationMethods> {
  readonly #client: CoordinationClient
  readonly #release: () => Promise<void>
  readonly #listeners = new Map<(state: ClientState) => void, () => void>()
  readonly #changes = new Set<Changes>()
  #closing: Promise<void> | undefined

  static open(client: CoordinationClient, release: () => Promise<void>): CoordinationClient {
    const shared = new SharedClient(client, release)
    const methods = OPERATION_METHODS.map((name) => [
      name,
      async (...args: never[]) => shared.#own(await (shared.#open(name)[name] as Method)(...args)),
    ])
    return Object.assign(shared, Object.fromEntries(methods) as OperationMethods)
  }

  private constructor(client: CoordinationClient, release: () => Promise<void>) {
    this.#client = client
    this.#release = release
  }

  get state(): ClientState {
    return this.#closing ? 'closed' : this.#client.state
  }

  get problem(): Error | undefined {
    return this.#client.problem
  }

  get receivedAtMs(): number {
    return this.#client.receivedAtMs
  }

  get session(): CoordinationClient['session'] {
    return this.#closing ? undefined : this.#client.session
  }

  onState(listener: (state: ClientState) => void): () => void {
    checkFunction('onState', 'listener', listener)
    // A wrapper of its own, so that the same function subscribed twice is called twice and removed once.
    const own = (state: ClientState): void => listener(state)
    if (!this.#closing) this.#listeners.set(own, this.#client.onState(own))
    return () => {
      this.#listeners.get(own)?.()
      this.#listeners.delete(own)
    }
  }

  ready: CoordinationClient['ready'] = async (...args) => this.#open('ready').ready(...args)
  /** Affects all handles of the connection. */
  addAuth: CoordinationClient['addAuth'] = async (...args) => this.#open('addAuth').addAuth(...args)
  ensure: CoordinationClient['ensure'] = async (...args) => this.#open('ensure').ensure(...args)
  call: CoordinationClient['call'] = async (...args) => this.#open('call').call(...args)
  serverVersion: CoordinationClient['serverVersion'] = async (...args) =>
    this.#open('serverVersion').serverVersion(...args)

  /** The derived handle shares this one's lifetime: closing either closes both. */
  within(context: () => CallContext | undefined): CoordinationClient {
    return SharedClient.open(this.#open('within').within(context), () => this.close())
  }

  /** Also works after `close`, because other handles may keep the connection open. */
  removeWatchListener(listener: WatchListener): void {
    this.#client.removeWatchListener?.(listener)
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Tracks change streams, so that they close with this handle. */
  #own<Result>(result: Result): Result {
    if (result instanceof Changes) {
      this.#changes.add(result)
      void result.ended.then(() => this.#changes.delete(result))
    }
    return result
  }

  async #close(): Promise<void> {
    const changes = Promise.all([...this.#changes].map((each) => each.close()))
    const listeners = [...this.#listeners]
    this.#listeners.clear()
    for (const [, unsubscribe] of listeners) unsubscribe()
    const released = this.#release()
    for (const [listener] of listeners) notifyListener(listener, 'closed')
    await Promise.all([released, changes])
  }

  #open(what: string): CoordinationClient {
    if (this.#closing)
      throw engineError('ENGINE_CLOSED', `${what}: this handle of the coordination client was closed`)
    return this.#client
  }
}
