// These rows leak on purpose, and fail unless the measurement finds it. Other rows with `keeps` do the same
// for the objects of each engine.
import { defer } from '../../cell.js'
import { ignore } from '../setups.js'

export const rows = {
  'a leak of one small object': {
    gate: ['steady'],
    keeps: { heapBytes: [25, 100] },
    open() {
      const kept = []
      return { run: () => kept.push(new WeakRef({})) }
    },
  },
  'a leak of one small object beside a large one that comes and goes': {
    keeps: { heapBytes: [25, 100] },
    open() {
      const kept = []
      const passing = []
      return {
        run: () => kept.push(new WeakRef({})),
        settle: () => passing.pop() ?? passing.push(new ArrayBuffer(10_000)),
      }
    },
  },
  'a leak of a timer, a listener and a series': {
    keeps: { heapBytes: [100, 2_000], timersAndSockets: [1, 1], listeners: [1, 1], series: [1, 1] },
    open() {
      const samples = []
      function run(name, signal) {
        const timer = setTimeout(ignore, 3_600_000)
        defer(() => clearTimeout(timer))
        signal.addEventListener('abort', () => name)
        samples.push({ labels: { name } })
      }
      return { run, metrics: () => [{ samples }] }
    },
  },
}
