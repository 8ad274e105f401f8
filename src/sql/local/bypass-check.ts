import {
  asOwnWork,
  currentScopes,
  type HandlerScope,
  inScopes,
} from '../../platform/async-context/internal.ts'
import { type SqlSyntax, splitStatements, subscribed } from '../../platform/base/index.ts'
import { identityOf, isSameObject } from '../../platform/frameworks/index.ts'
import type { ClientObserver, Orm, WriteCheck, WritingOperation } from '../clients/internal.ts'
import { txError } from '../errors.ts'
import { type Context, currentContext, inContext } from '../pool/context.ts'

/** A client of the application whose writes are checked. An adapter is one. */
export interface CheckedClient {
  readonly dialect: SqlSyntax
  readonly observer?: ClientObserver | undefined
}

interface HandlerContext extends Context {
  /** The inbox handler or `flow.transaction` that has called this code, and its client. */
  readonly handler?: { readonly client: unknown; readonly isRunning: boolean }
}

/** The first keywords of DML and DDL. */
const WRITE =
  /^(?:insert|update|delete|replace|merge|create|alter|drop|truncate|rename|comment|grant|revoke)\b/

/** By the identity of an observer's target. Several managers, inboxes and workflows may share a pool. */
const observed = new WeakMap<object, { users: number; restore(): void }>()

/** The functions that a check applies to. */
interface Handlers extends Pick<HandlerScope, 'name' | 'remedy'> {
  /** For `isInHandlerOf`: the client whose transaction each function holds. */
  readonly client?: unknown
}

/**
 * Refuses a write that a function of the application sends through one of these clients instead of its transaction. That write
 * would commit by itself, survive a rollback, and be repeated by a retry. The clients are observed until `close`.
 */
export class BypassCheck {
  readonly #clients: readonly CheckedClient[]
  readonly #identities: ReadonlySet<object>
  readonly #handlers: Handlers
  #stop: (() => void) | undefined

  constructor(clients: readonly CheckedClient[], handlers: Handlers) {
    this.#clients = clients
    this.#identities = new Set(
      clients.flatMap(({ observer }) => (observer ? identityOf(observer.target) : [])),
    )
    this.#handlers = handlers
    this.#stop = observeAll(clients)
  }

  /** The scopes for a function that the running code is about to call. */
  scopesOf(isRunning: () => boolean): readonly HandlerScope[] {
    const { name, remedy } = this.#handlers
    const enclosing = currentScopes()?.filter((scope) => scope.isRunning()) ?? []
    return [...enclosing, { name, remedy, clients: this.#identities, isRunning }]
  }

  /** Runs a function, and checks its writes until it has ended, or the Observable that it returns has completed. */
  async watch<Result>(work: () => Promise<Result>): Promise<Result> {
    const handler = { client: this.#handlers.client, isRunning: true }
    const context: HandlerContext = {
      ...currentContext(),
      handler,
      scopes: this.scopesOf(() => handler.isRunning),
    }

    // An inbox keeps running handlers after its `close`.
    const stop = observeAll(this.#clients)
    try {
      return await inContext(context, async () => subscribed(work()))
    } finally {
      handler.isRunning = false
      stop()
    }
  }

  close(): void {
    this.#stop?.()
    this.#stop = undefined
  }
}

/** True if the running code is a handler that holds a transaction of this client. */
export function isInHandlerOf(client: unknown): boolean {
  const { handler }: HandlerContext = currentContext()
  return handler?.isRunning === true && isSameObject(Object(handler.client), client)
}

/** True within `outsideTransaction`. */
export function isOutsideTransaction(): boolean {
  return currentScopes()?.length === 0
}

/** The innermost running function among `scopes` that holds a transaction of the observer's client. */
export function holderOf(
  scopes: readonly HandlerScope[],
  { target }: ClientObserver,
): HandlerScope | undefined {
  return scopes.findLast((scope) => scope.clients.has(identityOf(target)) && scope.isRunning())
}

/** The adapter for fenbu's own use, which no check applies to. The function of a transaction still runs in its caller's scopes. */
export function uncheckedOrm(orm: Orm): Orm {
  const unchecked = <Values extends unknown[], Result>(
    method: (...values: Values) => Result,
  ): ((...values: Values) => Result) => {
    return (...values) => asOwnWork(() => method(...values))
  }
  const { withConnection, queryAlone, queryInOneMessage, take } = orm

  return {
    ...orm,
    transaction(work, options) {
      const scopes = currentScopes()
      if (scopes === undefined) return orm.transaction(work, options)
      return asOwnWork(() => orm.transaction((own) => inScopes(scopes, () => work(own)), options))
    },
    withConnection: withConnection && ((work, signal) => asOwnWork(() => withConnection(work, signal))),
    queryAlone: queryAlone && unchecked(queryAlone),
    take: take && unchecked(take),
    ...(queryInOneMessage && { queryInOneMessage: unchecked(queryInOneMessage) }),
  }
}

/** Returns the function that ends this use of the observers. */
function observeAll(clients: readonly CheckedClient[]): () => void {
  const entries = clients.flatMap(({ observer, dialect }) => {
    if (!observer) return []
    const client = identityOf(observer.target)
    const entry = observed.get(client) ?? {
      users: 0,
      restore: observer.start(() => currentCheck(client, dialect)),
    }
    observed.set(client, entry)
    entry.users++
    return { client, entry }
  })

  return () => {
    for (const { client, entry } of entries) {
      if (--entry.users > 0) continue
      observed.delete(client)
      entry.restore()
    }
  }
}

function currentCheck(client: object, syntax: SqlSyntax): WriteCheck | undefined {
  const scopes = currentScopes()
  const applies = (scope: HandlerScope): boolean => scope.clients.has(client) && scope.isRunning()
  if (!scopes?.some(applies)) return undefined

  return (statement) => {
    // The check stays with a connection or a transaction, which may be used after the handler or in `outsideTransaction`.
    const scope = isOutsideTransaction() ? undefined : scopes.findLast(applies)
    const write = scope && writeOf(statement, syntax)
    if (!write) return undefined

    const text = `${scope.name} sent ${write} outside of its transaction, where it would survive a rollback and be repeated by a retry: ${scope.remedy}. If the write must commit by itself, wrap it in outsideTransaction()`
    return txError('TX_BYPASSED', text)
  }
}

/** The name of a write, without its values. Undefined for any other statement. */
function writeOf(statement: unknown, syntax: SqlSyntax): string | undefined {
  if (typeof statement !== 'string')
    return (statement as Partial<WritingOperation> | undefined)?.writingOperation

  for (const { keywords } of splitStatements(statement, syntax, undefined, 1)) {
    const [keyword] = WRITE.exec(keywords) ?? []
    if (keyword) return keyword.toUpperCase()
  }
  return undefined
}
