import type { MetricFamily } from '../platform/telemetry/index.ts'
import type { Run } from './core/index.ts'
import type { Monitor } from './monitor.ts'

/** Counts the runs that this process finishes, and builds all metrics of workflows. */
export class WorkflowMetrics {
  /** By workflow and outcome. */
  readonly #finished = new Map<string, Record<string, number>>()

  /** Starts the counters at 0, because `increase()` of Prometheus misses the first value of a series. */
  define(workflow: string): Record<string, number> {
    const counts = this.#finished.get(workflow) ?? { completed: 0, failed: 0, cancelled: 0, skipped: 0 }
    this.#finished.set(workflow, counts)
    return counts
  }

  countFinished({ name, record: { outcome } }: Run): void {
    const counts = this.define(name)
    if (outcome) counts[outcome.type] = (counts[outcome.type] ?? 0) + 1
  }

  families(monitor: Monitor, executing: number, problems: number): readonly MetricFamily[] {
    return [
      {
        name: 'fenbu_workflow_finished_total',
        help: 'Runs that this process has finished.',
        type: 'counter',
        samples: [...this.#finished].flatMap(([workflow, counts]) =>
          Object.entries(counts).map(([outcome, value]) => ({ labels: { workflow, outcome }, value })),
        ),
      },
      {
        name: 'fenbu_workflow_executing',
        help: 'Runs that this process is executing.',
        type: 'gauge',
        samples: [{ labels: {}, value: executing }],
      },
      {
        name: 'fenbu_workflow_problem_runs',
        help: 'Runs in the database that are stuck, are overdue, have ended with an unread signal, or have failed in the last hour.',
        type: 'gauge',
        samples: monitor.groups.map(({ name, version, kind, runs }) => ({
          labels: { workflow: name, version: String(version), kind },
          value: runs,
        })),
      },
      {
        name: 'fenbu_workflow_parked_runs',
        help: 'Runs in the database that wait for the limit perKey or perSecond.',
        type: 'gauge',
        samples: monitor.parked.map(({ name, version, limit, runs }) => ({
          labels: { workflow: name, version: String(version), limit },
          value: runs,
        })),
      },
      {
        name: 'fenbu_workflow_problems',
        help: 'Entries in the problems of workflows.',
        type: 'gauge',
        samples: [{ labels: {}, value: problems }],
      },
      {
        name: 'fenbu_schedule_last_success_timestamp_seconds',
        help: 'Time of the latest tick whose run has completed.',
        type: 'gauge',
        samples: [...monitor.lastSuccessMs].map(([schedule, ms]) => ({
          labels: { schedule },
          value: ms / 1_000,
        })),
      },
    ]
  }
}
