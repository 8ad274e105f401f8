import { openApp } from '../../setups/app.js'

export const rows = {
  lead: {
    covers: ['lock Locks.lead(work)(term)'],
    members: 'name token signal isHeld remainingMs close',
    run: async (take) => (await openApp()).locks.lead('job', async (term) => take(term).isHeld()),
  },
}
