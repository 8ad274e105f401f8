import { ObserverHook } from '../../platform/telemetry/index.ts'
import { SDK } from '../../platform/telemetry/internal.ts'
import type { CallTrace } from '../client/internal.ts'
import { type Metadata, NO_METADATA } from '../core/index.ts'
import type { ConsumerSpan, ConsumerSpans, HandledCall, ProviderSpan, ProviderSpans } from './spans.ts'

/** A no-op span, used if starting a real one threw. */
const UNRECORDED: ConsumerSpan & ProviderSpan = {
  carried: NO_METADATA,
  run: (action) => action(),
  failed() {},
  ended() {},
}

/** Wraps consumer spans, so that an error in the SDK cannot fail a call. */
export class GuardedConsumerSpans implements ConsumerSpans {
  readonly #spans: ConsumerSpans
  readonly #sdk: ObserverHook = new ObserverHook(SDK)

  constructor(spans: ConsumerSpans) {
    this.#spans = spans
  }

  start(service: string, group: string, method: string, inherited: Metadata, startMs: number): ConsumerSpan {
    const span = this.#sdk.call(() => this.#spans.start(service, group, method, inherited, startMs))
    return span ? new GuardedConsumerSpan(span, this.#sdk) : UNRECORDED
  }
}

class GuardedConsumerSpan implements ConsumerSpan {
  readonly carried: Metadata
  readonly #span: ConsumerSpan
  readonly #sdk: ObserverHook

  constructor(span: ConsumerSpan, sdk: ObserverHook) {
    this.carried = span.carried
    this.#span = span
    this.#sdk = sdk
  }

  ended(trace: CallTrace, error: unknown): void {
    this.#sdk.call(() => this.#span.ended(trace, error))
  }
}

/** Wraps provider spans, so that an error in the SDK cannot fail a call. */
export class GuardedProviderSpans implements ProviderSpans {
  readonly #spans: ProviderSpans
  readonly #sdk: ObserverHook = new ObserverHook(SDK)

  constructor(spans: ProviderSpans) {
    this.#spans = spans
  }

  start(call: HandledCall, startMs: number, active: boolean): ProviderSpan {
    const span = this.#sdk.call(() => this.#spans.start(call, startMs, active))
    return span ? new GuardedProviderSpan(span, this.#sdk) : UNRECORDED
  }
}

class GuardedProviderSpan implements ProviderSpan {
  readonly #span: ProviderSpan
  readonly #sdk: ObserverHook

  constructor(span: ProviderSpan, sdk: ObserverHook) {
    this.#span = span
    this.#sdk = sdk
  }

  run<Result>(action: () => Result): Result {
    return this.#sdk.around((inner) => this.#span.run(inner), action)
  }

  failed(error: unknown): void {
    this.#span.failed(error)
  }

  ended(code: string, durationMs: number): void {
    this.#sdk.call(() => this.#span.ended(code, durationMs))
  }
}
