import { EventEmitter } from 'node:events'
import { checkRecord, invalidOption, optionError, propertyOf } from '../../platform/base/index.ts'
import { UserHook } from '../../platform/telemetry/index.ts'
import {
  GENERATION_PROPERTY,
  generationIn,
  generationOf,
  isLibraryRecord,
  type OnLoss,
  parseBody,
  type Snapshot,
  serializeFields,
} from '../core/index.ts'
import type { Problems } from '../problems.ts'
import type { Repository } from '../records/repository.ts'
import { type EarlierLogin, loginsOf, NO_LOGINS, seenBy, type View } from '../records/view.ts'
import { isSessionId, SESSION_ID_FORM, type WithRepository } from '../session.ts'
import { assignedIn, watchAssignments } from './assignments.ts'
import { restoreCookie, withCookie } from './framework-cookie.ts'
import {
  announcing,
  EARLIER_SESSION,
  isFastifySession,
  keepFastifySessions,
  opensSocket,
  requestOf,
} from './framework-request.ts'

const CALLBACK = new UserHook('a callback of the session store')

/** The reserved property. It is enumerable, because @fastify/session copies only such keys into its session object. */
const LOADED = '__fenbu'
const NOT_FIELDS = [LOADED, 'cookie']
const NOT_FIELDS_OF_FIRST_GENERATION = [...NOT_FIELDS, GENERATION_PROPERTY]
/** The code by which @fastify/session knows that a session has ended. */
const ENDED = 'ENOENT'

/** A request or session of a framework, whose types fenbu does not depend on. */
// biome-ignore lint/suspicious/noExplicitAny: it must be assignable to and from the types of both frameworks.
type Foreign = any
type Callback = (error: Foreign, result?: Foreign) => void

// biome-ignore lint/suspicious/noTsIgnore: the error exists only in a project without the types of Node.
/** @ts-ignore The declarations of `fenbu` reach this file, and must compile without `@types/node`. */
type Emitter = import('node:events').EventEmitter
const Emitter: new () => Emitter = EventEmitter

/** The version that a request loaded. JSON omits it, so it reaches neither the store nor a response. */
class Loaded {
  readonly #view: View

  constructor(view: View) {
    this.#view = view
  }

  /** Returns a new view, so that each object that was made from the loaded data advances on its own. */
  static viewOf(value: unknown): View | undefined {
    return typeof value === 'object' && value !== null && #view in value ? { ...value.#view } : undefined
  }

  toJSON(): undefined {
    return undefined
  }
}

/**
 * The `store` of express-session and @fastify/session. It never emits `disconnect`, after which express-session would serve
 * requests without their sessions.
 */
export class SessionStore extends Emitter {
  readonly #run: WithRepository
  readonly #problems: Problems
  readonly #onLoss: OnLoss = (error) => this.#problems.report('value', error)
  /**
   * The ids of the library records from which `get` returned these field values. express-openid-connect saves a session as a new
   * object around the loaded `data`, and that save must not undo a logout either.
   */
  readonly #loadedValues = new WeakMap<object, string>()
  /**
   * Key of a hidden property with the state of a session object that was saved, so that a second save sends only what
   * changed since the first. A `WeakMap` would make every garbage collection slower.
   */
  readonly #saved = Symbol('fenbu.saved')
  /** Key of the version that a request of express-session has loaded. Its `destroy` deletes the session from the request. */
  readonly #loaded = Symbol('fenbu.loaded')
  /** The prototype of loaded data. Each session that a Fastify request loads continues the logins of the one before. */
  readonly #announcing = announcing((session: Foreign, request) => {
    const view = this.#loadedView(session)
    if (view) session[LOADED] = new Loaded(view)
    request[EARLIER_SESSION] = session
  })
  /** The classes of the express-session that uses this store. */
  #express:
    | { readonly Session: new (request: object, data: object) => Foreign; readonly cookie: object }
    | undefined

  /** @internal */
  constructor(run: WithRepository, problems: Problems) {
    super()
    this.#run = run
    this.#problems = problems
    keepFastifySessions()
  }

  /** Loads a session; null if the id is unknown, or the session was destroyed or has expired. */
  get(id: string, callback: Callback): void
  get(id: string): Promise<Foreign>
  get(id: string, callback?: Callback): Promise<Foreign> | undefined {
    checkCallback('get', callback)
    const loading = this.#run(async (repository) => {
      const view = isSessionId(id) ? await repository.load(id) : undefined
      if (view === undefined) return null
      const data = parseBody(view.stored.record.body)
      restoreCookie(data, view.stored.record.cookieExpiresAtMs)
      if (isLibraryRecord(view.stored.record))
        for (const value of Object.values(data))
          if (typeof value === 'object' && value !== null) this.#loadedValues.set(value, id)
      data[LOADED] = new Loaded(view)
      // express-session has assigned `generate`, and names its requests itself.
      return 'generate' in this ? data : Object.setPrototypeOf(data, this.#announcing)
    })
    return settle(loading, callback)
  }

  /**
   * Saves the changes to a session that came from `get`. Any other object creates the session or replaces its fields. The
   * save of a session that has ended is discarded without an error; a library's own record can be set again.
   */
  set(id: string, session: Foreign, callback: Callback | undefined): void
  set(id: string, session: Foreign): Promise<void>
  set(id: string, session: Foreign, callback?: Callback): Promise<void> | undefined {
    checkCallback('set', callback)
    const saving = this.#run(async (repository) => {
      checkArguments('set', id, session)
      const view = this.#viewToSave(repository, id, session)
      const isNew = view.stored === undefined
      const isSaved = await this.#save(repository, view, session)
      // @fastify/session 11.1 regenerates by destroying the old id and setting a new one.
      if (isSaved && isNew && view.logins.length > 0 && view.stored?.record.owner === undefined)
        await repository.addHandle(view, view.key)
    })
    return this.#settleWrite('save', saving, callback)
  }

  /**
   * For @fastify/session 11.2: saves the changes to a session, or replaces it if `session` is of a new generation. Fails with the
   * code `ENOENT` if it finds that the session has ended or is not of the generation `expected`.
   */
  compareAndSet(id: string, expected: string, session: Foreign, callback: Callback | undefined): void
  compareAndSet(id: string, expected: string, session: Foreign): Promise<void>
  compareAndSet(
    id: string,
    expected: string,
    session: Foreign,
    callback?: Callback,
  ): Promise<void> | undefined {
    checkCallback('compareAndSet', callback)
    const saving = this.#run(async (repository) => {
      checkArguments('compareAndSet', id, session)
      if (generationOf(session, id) === expected) {
        const known = this.#viewOf(id, session)
        const view = known?.stored ? known : await repository.load(id)
        const isExpected = view && (generationIn(view.stored!.record.body) ?? id) === expected
        if (isExpected && (await this.#save(repository, view, session))) return
      } else {
        const view = repository.newView(id, this.#earlierLogins(id, session))
        if (await repository.replaceGeneration(view, expected, this.#snapshotOf(id, session)))
          return this.#remember(session, view)
      }
      throw Object.assign(new Error('the session has ended, or another request has regenerated it'), {
        code: ENDED,
      })
    })
    return this.#settleWrite('save', saving, callback)
  }

  /** Extends a session to the date of its cookie, and saves no other field. */
  touch(id: string, session: Foreign, callback: Callback | undefined): void
  touch(id: string, session: Foreign): Promise<void>
  touch(id: string, session: Foreign, callback?: Callback): Promise<void> | undefined {
    checkCallback('touch', callback)
    const touching = this.#run(async (repository) => {
      checkArguments('touch', id, session)
      const view = this.#viewOf(id, session) ?? (await repository.load(id))
      const seen = view && seenBy(view)
      if (seen) await repository.save(view, withCookie(new Map(seen.fields), session.cookie, seen))
    })
    return this.#settleWrite('touch', touching, callback)
  }

  destroy(id: string, callback: Callback | undefined): void
  destroy(id: string): Promise<void>
  destroy(id: string, callback?: Callback): Promise<void> | undefined {
    checkCallback('destroy', callback)
    const destroying = this.#run(async (repository) => {
      if (isSessionId(id)) await repository.destroy(id, true)
    })
    return this.#settleWrite('destroy', destroying, callback)
  }

  /** For express-session: destroys the request's session and starts a new one. */
  regenerate(request: Foreign, callback?: Callback): void {
    checkCallback('regenerate', callback)
    const oldId = request.sessionID
    const old = this.#viewOfRequest(request)
    let isGenerated = false

    const regenerating = this.#run(async (repository) => {
      let logins = old ? loginsOf(old) : NO_LOGINS
      let view: View
      try {
        if (isSessionId(oldId)) logins = await repository.destroyToRegenerate(oldId, old)
      } finally {
        // Also after a failure: a login that ignores the error must not go on under the old id.
        isGenerated = true
        view = repository.newView(this.#generate(request).sessionID, logins)
        if (logins.length > 0) this.#remember(request.session, view)
      }
      await repository.addHandle(view, view.key)
    })
    this.#settleWrite('destroy', regenerating, (error) => {
      // A closed client runs nothing.
      if (!isGenerated) this.#generate(request)
      return callback?.(error)
    })
  }

  /** For express-session: loads a session with its methods, outside a request. */
  load(id: string, callback: Callback): void {
    checkCallback('load', callback)
    const request = { sessionID: id, sessionStore: this, headers: {} }
    settle(
      this.get(id).then((data) => (data ? this.createSession(request, data) : undefined)),
      callback,
    )
  }

  /** For express-session: turns the result of `get` into `request.session`. */
  createSession(request: Foreign, data: Foreign): Foreign {
    if (this.#express === undefined || !data.cookie) {
      // A generated session shows the classes of the application's own copy of express-session, so fenbu imports none.
      const { session } = this.#generate(Object.create(request))
      this.#express = { Session: session.constructor, cookie: Object.getPrototypeOf(session.cookie) }
      data.cookie ??= session.cookie.toJSON()
    }
    const stored = data.cookie
    const cookie = Object.create(this.#express.cookie)
    cookie.path = '/'
    cookie.httpOnly = true
    for (const name in stored) if (name !== 'expires') cookie[name] = stored[name]
    // Setting `expires` recomputes `originalMaxAge`, so the order matters.
    cookie.expires = typeof stored.expires === 'string' ? new Date(stored.expires) : (stored.expires ?? null)
    cookie.originalMaxAge = stored.originalMaxAge ?? null
    data.cookie = cookie

    // `reload` replaces the session object, and the request keeps its logins.
    const earlier = request.session && this.#viewOfRequest(request)
    const view = earlier && Loaded.viewOf(data[LOADED])
    if (view && view.id === earlier.id) data[LOADED] = new Loaded({ ...view, logins: loginsOf(earlier) })

    request.session = new this.#express.Session(request, data)
    request[this.#loaded] = data[LOADED]
    if (opensSocket(request)) watchAssignments(request.session, NOT_FIELDS)
    return request.session
  }

  /** Calls the `generate` method that express-session assigns to its store. */
  #generate(request: Foreign): Foreign {
    const { generate } = this as { generate?: (request: object) => void }
    if (generate === undefined)
      throw invalidOption(
        'store',
        'generate',
        generate,
        'a function, which express-session sets when it is given the store',
      )
    generate.call(this, request)
    return request
  }

  /**
   * Like `settle`, and also warns of a failure. express-session passes no callback, or one that ignores the error, if the
   * application gives it none; the promise then must not end the process as an unhandled rejection.
   */
  #settleWrite(
    problem: 'save' | 'touch' | 'destroy',
    writing: Promise<void>,
    callback: Callback | undefined,
  ): Promise<void> | undefined {
    const onFailure = (error: unknown): void => {
      if (propertyOf(error, 'code') !== ENDED) this.#problems.report(problem, error)
      CALLBACK.call(() => callback?.(error))
    }
    writing.then(() => void CALLBACK.call(() => callback?.(null)), onFailure)
    return callback ? undefined : writing
  }

  #save(repository: Repository, view: View, session: Foreign): Promise<boolean> {
    this.#remember(session, view)
    const snapshot = this.#snapshotOf(view.id, session, seenBy(view))
    if (!opensSocket(requestOf(session))) return repository.save(view, snapshot)

    return repository
      .save(view, { ...snapshot, assigned: assignedIn(session, NOT_FIELDS) })
      .then((isSaved) => {
        if (isSaved) watchAssignments(session, NOT_FIELDS)
        return isSaved
      })
  }

  #remember(session: Foreign, view: View): void {
    Reflect.defineProperty(session, this.#saved, { value: view, configurable: true })
    const request = isFastifySession(session) ? requestOf(session) : undefined
    if (request) request[EARLIER_SESSION] = session
  }

  #snapshotOf(id: string, session: Foreign, seen?: Snapshot): Snapshot {
    const skipped = generationOf(session, id) === id ? NOT_FIELDS_OF_FIRST_GENERATION : NOT_FIELDS
    // Middleware relies on `JSON.stringify`, as other stores use it: connect-flash, for one, is given errors.
    const fields = serializeFields(session, skipped, session.cookie ? this.#onLoss : undefined)
    return withCookie(fields, session.cookie, seen)
  }

  #viewToSave(repository: Repository, id: string, session: Foreign): View {
    const known = this.#viewOf(id, session)
    // A library may set the same object again after it has destroyed the record.
    if (
      known &&
      (LOADED in session || known.isDerived || !known.stored || !isLibraryRecord(known.stored.record))
    )
      return known
    const isDerived = Object.values(session).some((value) => this.#loadedValues.get(value as object) === id)
    return { ...repository.newView(id, this.#earlierLogins(id, session)), isDerived }
  }

  /**
   * The logins of the request that saves a new session. While @fastify/session regenerates, that still has the old object. With
   * express-session, the application has called `generate`.
   */
  #earlierLogins(id: string, session: Foreign): readonly EarlierLogin[] {
    const request = requestOf(session)
    if (request === undefined && isFastifySession(session))
      throw optionError(
        'OPTION_INVALID',
        'store: this version of @fastify/session hides its request, so a revoked user could be logged in again; use version 11.1 or 11.2',
      )

    const ownId = isFastifySession(session)
      ? (session.sessionStoreId ?? session.sessionId)
      : request?.sessionID
    const isSecondId = request?.session === session && ownId !== id
    const view = isSecondId ? undefined : this.#viewOfRequest(request)
    return view ? loginsOf(view) : NO_LOGINS
  }

  #viewOfRequest(request: Foreign): View | undefined {
    return (
      this.#latestView(request?.session) ??
      this.#latestView(request?.[EARLIER_SESSION]) ??
      Loaded.viewOf(request?.[this.#loaded])
    )
  }

  #latestView(session: Foreign): View | undefined {
    return session ? (session[this.#saved] ?? this.#loadedView(session)) : undefined
  }

  /** The version that a session object was loaded from. After a `reload` of @fastify/session, the request keeps its logins. */
  #loadedView(session: Foreign): View | undefined {
    const view = Loaded.viewOf(session[LOADED])
    const earlier = view && requestOf(session)?.[EARLIER_SESSION]
    const earlierView = earlier === session ? undefined : this.#latestView(earlier)
    return view && earlierView ? { ...view, logins: loginsOf(earlierView) } : view
  }

  #viewOf(id: string, session: Foreign): View | undefined {
    const saved: View | undefined = session[this.#saved]
    if (saved?.id === id) return saved
    // Passport copies all properties into a regenerated session.
    const loaded = this.#loadedView(session)
    return loaded?.id === id ? loaded : undefined
  }
}

function checkArguments(method: string, id: unknown, session: unknown): void {
  if (!isSessionId(id))
    throw invalidOption(`store.${method}`, 'the type of the id', typeof id, SESSION_ID_FORM)
  checkRecord(`store.${method}`, 'the session', session, 'an object')
}

/** koa-session passes `maxAge` or its options in the place of the callback. */
function checkCallback(method: string, callback: unknown): void {
  if (callback === undefined || callback === null || typeof callback === 'function') return
  const allowed = 'a function; the store is for express-session and @fastify/session, not for koa-session'
  throw invalidOption(`store.${method}`, 'the type of the callback', typeof callback, allowed)
}

/** Passes the result to the callback, or returns the promise if there is none. */
function settle<Result>(
  promise: Promise<Result>,
  callback: Callback | undefined,
): Promise<Result> | undefined {
  if (!callback) return promise
  promise.then(
    (result) => void CALLBACK.call(() => callback(null, result)),
    (error: unknown) => void CALLBACK.call(() => callback(error)),
  )
  return undefined
}
