// One cell for each cause. They share a process, because starting one takes longer than most cells.
import { afterAll, it } from 'vitest'
import { CellProcess } from '../cells.ts'
import { NODE_FLAGS, uptimeCells } from './suite.ts'

const cells = await uptimeCells((cell) => cell.isInGate)

const child = new CellProcess(NODE_FLAGS)
afterAll(() => child.stop())

it.each(cells)('%s', (_title, cell) => child.run(cell))
