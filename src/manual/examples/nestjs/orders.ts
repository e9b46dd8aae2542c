import { Controller, type INestMicroservice, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern, type KafkaOptions, MessagePattern, Transport } from '@nestjs/microservices';
import { Partitioners } from 'kafkajs';

@Controller()
class OrdersController {
  readonly #totals = new Map<string, number>();

  @EventPattern('orders.placed')
  placed({ customer, price }: { customer: string; price: number }): void {
    this.#totals.set(customer, (this.#totals.get(customer) ?? 0) + price);
  }

  @MessagePattern('orders.total')
  total({ customer }: { customer: string }): { total: number } {
    return { total: this.#totals.get(customer) ?? 0 };
  }
}

@Module({ controllers: [OrdersController] })
class OrdersModule {}

export const kafkaOptions = (
  brokers: string[],
  groupId: string,
): Required<KafkaOptions>['options'] => ({
  client: { brokers },
  consumer: { groupId },
  // KafkaJS would skip the events from before the group's first start.
  subscribe: { fromBeginning: true },
  // A key then goes to the same partition as with Varve's own client.
  producer: { createPartitioner: Partitioners.DefaultPartitioner },
});

export async function startOrders(brokers: string[]): Promise<INestMicroservice> {
  const app = await NestFactory.createMicroservice<KafkaOptions>(OrdersModule, {
    transport: Transport.KAFKA,
    options: kafkaOptions(brokers, 'orders'),
  });
  await app.listen();
  return app;
}
