import type { Attributes, Context, Span } from '@opentelemetry/api'
import { isFenbuError } from '../../platform/base/index.ts'
import { ObserverHook } from '../../platform/telemetry/index.ts'
import { failSpan, findOpenTelemetry, type OpenTelemetry, SDK } from '../../platform/telemetry/internal.ts'
import { EMPTY_TABLE, type FieldTable } from '../../protocols/amqp/index.ts'
import type { Delivery } from '../consuming/delivery.ts'
import type { Destination, Envelope } from '../publishing/outgoing-message.ts'

/** OpenTelemetry getter that reads the trace context from message headers. */
const HEADERS = {
  get(headers: FieldTable, name: string): string | undefined {
    const value = headers.get(name)
    return typeof value === 'string' ? value : undefined
  },
  keys: (headers: FieldTable): string[] => [...headers.keys()],
}

/** Returns undefined if the application does not use OpenTelemetry. */
export function messageSpans(): MessageSpans | undefined {
  const found = findOpenTelemetry()
  return found && new MessageSpans(found)
}

/**
 * Records OpenTelemetry spans for sending and handling messages, and propagates the trace context in the headers. An
 * exception from the application's SDK never fails a message.
 */
export class MessageSpans {
  readonly #telemetry: OpenTelemetry
  readonly #sdk: ObserverHook = new ObserverHook(SDK)

  constructor(telemetry: OpenTelemetry) {
    this.#telemetry = telemetry
  }

  /** Records a producer span, named after a destination, from the call to the confirm. `send` gets the envelope with the trace headers. */
  async sent(
    envelope: Envelope,
    { exchange, routingKey }: Destination,
    send: (envelope: Envelope) => Promise<void>,
  ): Promise<void> {
    const { api } = this.#telemetry
    const name = exchange === '' ? routingKey : `${exchange}:${routingKey}`
    const context = this.#sdk.call(() =>
      this.#begin('send', api.SpanKind.PRODUCER, name, envelope.properties.messageId, api.context.active()),
    )
    await this.#record(context, () => send(context ? this.#withTraceHeaders(envelope, context) : envelope))
  }

  /** Runs the handler in a consumer span of the message's trace. Retries belong to the same trace. */
  async handled(queue: string, delivery: Delivery, handle: () => unknown): Promise<void> {
    const { api } = this.#telemetry
    const { messageId, attempt } = delivery
    const context = this.#sdk.call(() => {
      const headers = delivery.message.properties.headers ?? EMPTY_TABLE
      const sent = api.propagation.extract(api.ROOT_CONTEXT, headers, HEADERS)
      const more = attempt > 1 ? { 'fenbu.attempt': attempt } : {}
      return this.#begin('process', api.SpanKind.CONSUMER, queue, messageId, sent, more)
    })
    await this.#record(context, async () => await handle())
  }

  /** Starts a span, named by the semantic conventions for RabbitMQ. */
  #begin(
    operation: 'send' | 'process',
    kind: number,
    destination: string,
    messageId: string | undefined,
    parent: Context,
    more: Attributes = {},
  ): Context {
    const { api, tracer } = this.#telemetry
    const attributes: Attributes = {
      'messaging.system': 'rabbitmq',
      'messaging.operation.name': operation,
      'messaging.operation.type': operation,
      'messaging.destination.name': destination,
      ...(messageId !== undefined && { 'messaging.message.id': messageId }),
      ...more,
    }
    return api.trace.setSpan(
      parent,
      tracer.startSpan(`${operation} ${destination}`, { kind, attributes }, parent),
    )
  }

  /** Runs `work` with the context's span active, and ends the span. */
  async #record(context: Context | undefined, work: () => Promise<unknown>): Promise<void> {
    if (context === undefined) {
      await work()
      return
    }
    const { api } = this.#telemetry
    const span = api.trace.getSpan(context)!
    try {
      await this.#sdk.around((action) => api.context.with(context, action), work)
    } catch (error) {
      this.#sdk.call(() => describeFailure(span, error))
      throw error
    } finally {
      this.#sdk.call(() => span.end())
    }
  }

  /** Injects the trace context; the sender's own headers take precedence. */
  #withTraceHeaders(envelope: Envelope, context: Context): Envelope {
    const carried: Record<string, string> = {}
    this.#sdk.call(() => this.#telemetry.api.propagation.inject(context, carried))
    const headers = new Map([...Object.entries(carried), ...(envelope.properties.headers ?? [])])
    return { ...envelope, properties: { ...envelope.properties, headers } }
  }
}

function describeFailure(span: Span, error: unknown): void {
  const type = isFenbuError(error) ? error.code : error instanceof Error ? error.name : '_OTHER'
  span.setAttribute('error.type', type)
  failSpan(span, error)
}
