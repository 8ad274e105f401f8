import { mqError, type ReplyErrorCode } from '../../../protocols/amqp/index.ts'

/**
 * Policy for requests that RabbitMQ refuses and this broker can serve. Programs may depend on them, so by default they are
 * accepted with one warning per rule. In strict mode they are refused with RabbitMQ's reply code.
 */
export class Strictness {
  readonly isStrict: boolean
  readonly #warn: (message: string) => void
  readonly #warned = new Set<string>()

  constructor(isStrict: boolean, warn: (message: string) => void) {
    this.isStrict = isStrict
    this.#warn = warn
  }

  /** Throws in strict mode, and warns otherwise. `rule` must not contain client input: it is kept to deduplicate warnings. */
  violated(rule: string, message: string, code: ReplyErrorCode = 'MQ_PRECONDITION_FAILED'): void {
    if (this.isStrict) throw mqError(code, message)
    this.#warnOnce(rule, `RabbitMQ refuses a request that this broker accepted: ${printable(message)}`)
  }

  /**
   * Resolves a queue or exchange name in a method in which RabbitMQ removes CR and LF. Only strict mode removes them,
   * because publishers and consumers may use the name as it was declared. The name of an existing object is never changed.
   */
  resolveName(name: string, existing: ReadonlyMap<string, unknown>): string {
    const stripped = name.replace(/[\r\n]/g, '')
    if (stripped === name || existing.has(name)) return name
    if (this.isStrict) return stripped
    this.#warnOnce(
      'line break',
      `RabbitMQ removes the line breaks that this broker kept in '${printable(name)}'`,
    )
    return name
  }

  #warnOnce(rule: string, message: string): void {
    if (this.#warned.has(rule)) return
    this.#warned.add(rule)
    this.#warn(`${message}. Set strict: true (--amqp-strict) to get RabbitMQ's behaviour.`)
  }
}

/** Escapes control characters, since warnings go to a terminal and contain names chosen by clients. */
function printable(text: string): string {
  return text.replace(/\p{Cc}/gu, (control) => `\\x${control.charCodeAt(0).toString(16).padStart(2, '0')}`)
}
