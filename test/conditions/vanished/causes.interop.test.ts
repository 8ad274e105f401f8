// One cell for each cause that can be shown without waiting for a server's limit.
import { it } from 'vitest'
import { inNewProcess, listCells } from '../cells.ts'

const cells = await inNewProcess((child) => listCells(child, (cell) => cell.isInGate, 'vanished'))

it.concurrent.each(cells)('%s', (_title, cell) => inNewProcess((child) => child.run(cell)))
