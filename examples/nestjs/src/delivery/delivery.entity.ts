import { Column, Entity, Index, PrimaryGeneratedColumn } from 'typeorm'

@Entity('deliveries')
export class Delivery {
  @PrimaryGeneratedColumn() id!: number
  /** It is not unique on purpose: the inbox alone prevents a second delivery. */
  @Index() @Column('uuid') orderId!: string
  @Column('text', { nullable: true }) trackingNumber!: string | null
}
