// One cell for each cause. They share a process, because starting one takes longer than the cells.
import { afterAll, it } from 'vitest'
import { CellProcess, listCells } from '../cells.ts'

const child = new CellProcess()
afterAll(() => child.stop())

it.each(await listCells(child, ({ isInGate }) => isInGate, 'reentry'))('%s', (_title, cell) =>
  child.run(cell),
)
