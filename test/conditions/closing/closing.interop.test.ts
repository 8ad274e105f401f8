// The causes that need real sockets. They run at once; test/platform/base/close-deadline.test.ts has the timing.
import { closingCells } from './suite.ts'

await closingCells(({ isInGate }) => isInGate)
