// One cell for each cause. They share a process, because starting one takes longer than most cells.
import { afterAll, it } from 'vitest'
import { CellProcess, inNewProcess, listCells } from './cells.ts'

const cells = await inNewProcess((lister) => listCells(lister, (cell) => cell.isInGate))

let child: CellProcess | undefined
afterAll(() => child?.stop())

it.each(cells)('%s', async (_title, cell) => {
  child ??= new CellProcess()
  try {
    await child.run(cell)
  } catch (error) {
    await child.stop()
    child = undefined
    throw error
  }
})
