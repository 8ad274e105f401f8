import { ObserverHook } from '../platform/telemetry/index.ts'
import { failSpan, findOpenTelemetry, type OpenTelemetry, SDK } from '../platform/telemetry/internal.ts'
import type { Run, RunRecord } from './core/index.ts'
import { errorOf } from './values.ts'

/** Puts the executions of a run into the trace of its starter. An exception from the application's SDK never affects a run. */
export class Spans {
  readonly #telemetry: OpenTelemetry
  readonly #sdk = new ObserverHook(SDK)

  private constructor(telemetry: OpenTelemetry) {
    this.#telemetry = telemetry
  }

  /** Undefined if the application does not use OpenTelemetry. */
  static find(): Spans | undefined {
    const found = findOpenTelemetry()
    return found && new Spans(found)
  }

  /** The active trace context, as the application's propagator writes it. */
  current(): RunRecord['trace'] {
    const { context, propagation } = this.#telemetry.api
    const headers: Record<string, string> = {}
    this.#sdk.call(() => propagation.inject(context.active(), headers))
    return headers
  }

  /** Creates the span from a claim to the release of the run. A waiting run has no open span. */
  execution(run: Run, execute: () => Promise<Run | undefined>): Promise<Run | undefined> {
    const { context, propagation, ROOT_CONTEXT } = this.#telemetry.api
    return this.#sdk.around(
      (action) => context.with(propagation.extract(ROOT_CONTEXT, run.record.trace ?? {}), action),
      () => this.#inSpan(run, `workflow ${run.name}`, execute, failureOf),
    )
  }

  /** Creates the span of one attempt. A replayed operation has none. */
  attempt<Result>(run: Run, name: string, work: () => Promise<Result>): Promise<Result> {
    return this.#inSpan(run, name, work, () => undefined)
  }

  async #inSpan<Result>(
    run: Run,
    name: string,
    work: () => Promise<Result>,
    errorIn: (result: Result) => Error | undefined,
  ): Promise<Result> {
    const { context, trace } = this.#telemetry.api
    const attributes = {
      'fenbu.workflow.name': run.name,
      'fenbu.workflow.id': run.id,
      'fenbu.workflow.version': run.version,
    }
    const span = this.#sdk.call(() => this.#telemetry.tracer.startSpan(name, { attributes }))
    if (span === undefined) return work()

    try {
      const result = await this.#sdk.around(
        (action) => context.with(trace.setSpan(context.active(), span), action),
        work,
      )
      const error = errorIn(result)
      if (error) this.#sdk.call(() => failSpan(span, error))
      return result
    } catch (error) {
      this.#sdk.call(() => failSpan(span, error))
      throw error
    } finally {
      this.#sdk.call(() => span.end())
    }
  }
}

function failureOf(released: Run | undefined): Error | undefined {
  const { problem, outcome } = released?.record ?? {}
  if (problem) return errorOf({ name: 'FenbuError', ...problem })
  return outcome?.type === 'failed' ? errorOf(outcome.error) : undefined
}
