import type { Host, Model, ModelDisk, ModelNode, ModelTypes, Run } from '../../simulator/index.ts'

/** A disk that holds one immutable record, which each write replaces. */
export class RecordDisk<Stored> implements ModelDisk<Stored> {
  record: Stored

  constructor(record: Stored) {
    this.record = record
  }

  write(record: Stored): void {
    this.record = record
  }

  copy(): RecordDisk<Stored> {
    return new RecordDisk(this.record)
  }
}

export interface SmallModel<T extends ModelTypes> extends Pick<Model<T>, 'name' | 'about' | 'probe'> {
  emptyDisk(): T['disk']
  start(host: Host<T>, disk: T['disk'], run: Run<T>): ModelNode<T>
}

/** Completes a model that only the lab plays. It has no random workload, and its nodes check the invariants. */
export function smallModel<T extends ModelTypes>({ emptyDisk, start, ...model }: SmallModel<T>): Model<T> {
  const nothing = (): undefined => undefined
  return {
    ...model,
    nodes: [],
    tickMs: 20,
    timeoutMs: 200,
    chaosMs: 3_000,
    recoveryMs: 10_000,
    counters: [],
    settings: nothing,
    operation: () => model.probe,
    begin: (run) => ({
      emptyDisk,
      start: (host, disk) => start(host, disk, run),
      checkNode: nothing,
      checkAll: nothing,
      isSettled: () => true,
      checkCalls: nothing,
    }),
  }
}
