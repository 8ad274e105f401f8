import { UseGuards } from '@nestjs/common'
import { forEach } from '../../cell.js'
import { openTransport, serveInNest } from '../../setups/nestjs.js'
import { MESSAGE } from '../members.js'

const REQUEST = 'headers body args call message get header'

function guarded(take) {
  const canActivate = (context) => Boolean(take(context.switchToHttp().getRequest()))
  return serveInNest(() => 1, { root: { pipeline: true }, decorators: [UseGuards({ canActivate })] })
}

export const rows = {
  ...forEach([false, true], (pipeline) => ({
    [`@Consume with pipeline ${pipeline}`]: {
      members: MESSAGE,
      run: async (take) =>
        (await serveInNest((_, context) => take(context), { root: { pipeline } })).queue.send(1),
    },
  })),
  'request of a call': { members: REQUEST, run: async (take) => (await guarded(take)).service.run(1) },
  'request of a message': { members: REQUEST, run: async (take) => (await guarded(take)).queue.send(1) },
  'message of the transport': {
    members: 'fields properties content',
    run: async (take) => (await openTransport((_, context) => take(context.getMessage()))).emit(1),
  },
}
