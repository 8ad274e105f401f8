import {
  type AsyncClosable,
  checkKnownOptions,
  checkRecord,
  invalidOption,
  isStandardSchema,
  oneOfOption,
  optionError,
  TIMER_MS_MAX,
  wholeNumberOption,
} from '../../platform/base/index.ts'
import { checkClientTls, type TlsOptions } from '../../platform/host/index.ts'
import { AP_TYPES, kvError, NAME_BYTES_MAX } from '../../protocols/data-sets/internal.ts'
import { ApCounter, ApMap, type ApOptions, ApRegister, ApSet, type ApValueOptions } from './ap-data-sets.ts'
import { callOf, type DataCallOptions, isText } from './arguments.ts'
import type { DataBackend, Link } from './backend.ts'
import { CpDataSet, type CpOptions } from './cp-data-set.ts'
import { type DataUrl, parseDataUrl } from './url.ts'

/** Options of `connectDataSets`. */
export interface DataSetsOptions {
  /** Default timeout of a call, in ms. Default 5,000. It includes retries, so it must outlast an election. */
  readonly timeoutMs?: number
  /** TLS options. Without them the client connects, and sends its password, in plain text. */
  readonly tls?: TlsOptions
}

const TIMEOUT_MS_DEFAULT = 5_000
const AP_OPTIONS = ['consistency', 'type', 'convergeMs', 'readYourWrites']

/**
 * Creates a client of the data sets on `fenbu://user:password@host,host` or `etcd://host,host`. It does no I/O; the
 * first call connects.
 *
 *     const data = connectDataSets('fenbu://localhost')
 *     const balances = data.open<number>('balances', { consistency: 'cp' })
 *     await balances.put('alice', 100, { ifVersion: 0 })
 */
export function connectDataSets(url: string | URL, options: DataSetsOptions = {}): DataSets {
  checkKnownOptions('kv', options, ['timeoutMs', 'tls'])
  if (options.tls !== undefined) checkClientTls(options.tls)
  const timeoutMs = wholeNumberOption(
    'kv',
    'timeoutMs',
    options.timeoutMs,
    TIMEOUT_MS_DEFAULT,
    1,
    TIMER_MS_MAX,
  )
  return new DataSets(parseDataUrl(url), timeoutMs, options.tls)
}

/** A client of the named data sets of one engine. All of them share one connection. */
export class DataSets implements AsyncClosable {
  readonly #url: DataUrl
  readonly #link: Link
  #backend: Promise<DataBackend> | undefined
  #isClosed = false

  /** @internal */
  constructor(url: DataUrl, timeoutMs: number, tls: TlsOptions | undefined) {
    this.#url = url
    this.#link = {
      timeoutMs,
      backend: () => {
        if (this.#isClosed)
          return Promise.reject(kvError('KV_CLOSED', 'the client was closed by this process'))
        this.#backend ??= loadBackend(url, tls)
        return this.#backend
      },
    }
  }

  /**
   * Returns a handle, without I/O. The first write creates the data set and fixes its consistency and type; calls on a
   * handle with others fail with `KV_KIND_DIFFERS`.
   */
  open<Value = unknown>(name: string, options?: CpOptions<Value>): CpDataSet<Value>
  open(name: string, options: ApOptions<'counter'>): ApCounter
  open<Element extends string | number = string>(name: string, options: ApOptions<'set'>): ApSet<Element>
  open<Value = unknown>(name: string, options: ApValueOptions<'register', Value>): ApRegister<Value>
  open<Value = unknown>(name: string, options: ApValueOptions<'map', Value>): ApMap<Value>
  open(name: string, options: CpOptions | ApValueOptions = { consistency: 'cp' }): object {
    if (!isText(name, 1, NAME_BYTES_MAX) || /[/\p{Cc}]/u.test(name))
      throw invalidOption(
        'kv',
        'name',
        name,
        `1 to ${NAME_BYTES_MAX} bytes, without / and control characters`,
      )
    checkRecord('kv', 'options', options, "{ consistency: 'cp' } or { consistency: 'ap', type }")
    if (options.consistency === undefined)
      throw optionError('OPTION_INVALID', "kv: the options of a data set need consistency: 'cp' or 'ap'")
    oneOfOption('kv', 'consistency', options.consistency, 'cp', ['cp', 'ap'])
    if (options.schema !== undefined && !isStandardSchema(options.schema))
      throw invalidOption('kv', 'schema', options.schema, 'a Standard Schema, such as one of zod or valibot')
    if (options.consistency === 'ap') return this.#openAp(name, options)
    checkKnownOptions('kv', options, ['consistency', 'read', 'schema'])
    return new CpDataSet(this.#link, name, options)
  }

  /** Resolves once a server has answered and accepted the password. It needs no quorum. */
  async ready(options: DataCallOptions = {}): Promise<void> {
    const call = callOf(this.#link, options)
    await (await this.#link.backend()).ready(call)
  }

  /** Closes the client and ends its watches. Later calls fail with `KV_CLOSED`, and writes in flight with `KV_UNKNOWN`. */
  async close(): Promise<void> {
    this.#isClosed = true
    await (await this.#backend?.catch(() => undefined))?.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #openAp(name: string, options: ApValueOptions): object {
    const type = oneOfOption('kv', 'type', options.type ?? null, 'map', AP_TYPES)
    checkKnownOptions(
      'kv',
      options,
      type === 'register' || type === 'map' ? [...AP_OPTIONS, 'schema'] : AP_OPTIONS,
    )
    if (this.#url.scheme === 'etcd')
      throw kvError(
        'KV_REFUSED',
        `etcd accepts no write without a quorum, so ${name} cannot be AP; use fenbu servers`,
      )
    const Handle: new (link: Link, name: string, options: ApValueOptions) => object = {
      counter: ApCounter,
      set: ApSet,
      register: ApRegister,
      map: ApMap,
    }[type]
    return new Handle(this.#link, name, options)
  }
}

async function loadBackend(url: DataUrl, tls: TlsOptions | undefined): Promise<DataBackend> {
  if (url.scheme === 'etcd') return new (await import('../etcd/etcd-backend.ts')).EtcdBackend(url.url, tls)
  return new (await import('../client/internal.ts')).FenbuBackend(url, tls)
}
