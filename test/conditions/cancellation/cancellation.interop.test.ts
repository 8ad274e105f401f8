// One cell for each cause. They run in turn and share a process, because starting one takes longer than a cell.
import { it } from 'vitest'
import { cancellationCells } from './suite.ts'

await cancellationCells(({ isInGate }) => isInGate, {}, it)
