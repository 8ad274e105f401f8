export {
  barrierOpsOf,
  barrierVerdict,
  pivotHasCommitted,
  type StepOperation,
  type Verdict,
} from './barrier.ts'
export { type MessageVerdict, messageOpsOf, messageVerdict, wasSentAs } from './inbox.ts'
