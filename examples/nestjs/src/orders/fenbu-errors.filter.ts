import {
  type ArgumentsHost,
  Catch,
  ConflictException,
  GoneException,
  HttpException,
  UnprocessableEntityException,
} from '@nestjs/common'
import { BaseExceptionFilter } from '@nestjs/core'
import { FenbuError } from 'fenbu'

/** Answers the errors of transactions and workflows that the client has caused. Others give 500. */
@Catch(FenbuError)
export class FenbuErrorsFilter extends BaseExceptionFilter {
  override catch(error: FenbuError, host: ArgumentsHost): void {
    super.catch(asHttpException(error) ?? error, host)
  }
}

function asHttpException(error: FenbuError): HttpException | undefined {
  if (error.code === 'TX_KEY_REUSED')
    return new UnprocessableEntityException('this key belongs to another order')
  if (error.code === 'WORKFLOW_SIGNAL_REUSED') return new ConflictException('this order has another payment')
  // A run is deleted a week after its end.
  if (error.code === 'WORKFLOW_TOO_LATE' || error.code === 'WORKFLOW_NOT_FOUND')
    return new GoneException('the time to pay for this order is over')
}
