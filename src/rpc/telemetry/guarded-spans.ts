import { ObserverFailures } from '../../platform/telemetry/index.ts'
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
  readonly #failures: ObserverFailures = new ObserverFailures(SDK)

  constructor(spans: ConsumerSpans) {
    this.#spans = spans
  }

  start(service: string, group: string, method: string, inherited: Metadata, startMs: number): ConsumerSpan {
    try {
      const span = this.#spans.start(service, group, method, inherited, startMs)
      return new GuardedConsumerSpan(span, this.#failures)
    } catch (error) {
      this.#failures.report(error)
      return UNRECORDED
    }
  }
}

class GuardedConsumerSpan implements ConsumerSpan {
  readonly carried: Metadata
  readonly #span: ConsumerSpan
  readonly #failures: ObserverFailures

  constructor(span: ConsumerSpan, failures: ObserverFailures) {
    this.carried = span.carried
    this.#span = span
    this.#failures = failures
  }

  ended(trace: CallTrace, error: unknown): void {
    try {
      this.#span.ended(trace, error)
    } catch (failure) {
      this.#failures.report(failure)
    }
  }
}

/** Wraps provider spans, so that an error in the SDK cannot fail a call. */
export class GuardedProviderSpans implements ProviderSpans {
  readonly #spans: ProviderSpans
  readonly #failures: ObserverFailures = new ObserverFailures(SDK)

  constructor(spans: ProviderSpans) {
    this.#spans = spans
  }

  start(call: HandledCall, startMs: number, active: boolean): ProviderSpan {
    try {
      return new GuardedProviderSpan(this.#spans.start(call, startMs, active), this.#failures)
    } catch (error) {
      this.#failures.report(error)
      return UNRECORDED
    }
  }
}

class GuardedProviderSpan implements ProviderSpan {
  readonly #span: ProviderSpan
  readonly #failures: ObserverFailures

  constructor(span: ProviderSpan, failures: ObserverFailures) {
    this.#span = span
    this.#failures = failures
  }

  run<Result>(action: () => Result): Result {
    return this.#failures.around((inner) => this.#span.run(inner), action)
  }

  failed(error: unknown): void {
    this.#span.failed(error)
  }

  ended(code: string, durationMs: number): void {
    try {
      this.#span.ended(code, durationMs)
    } catch (error) {
      this.#failures.report(error)
    }
  }
}
