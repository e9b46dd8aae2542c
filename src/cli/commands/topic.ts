import type { Command } from 'commander';
import { addNoun } from '../arguments/declare.ts';
import type { CommandContext } from '../command-context.ts';
import { addAlter } from './topic/alter.ts';
import { addCreate } from './topic/create.ts';
import { addDeletion } from './topic/delete.ts';
import { addDescribe } from './topic/describe.ts';
import { addList } from './topic/list.ts';

export function addTopic(program: Command, context: CommandContext): void {
  const noun = addNoun(program, 'topic', 'make, show, change and delete topics');
  addCreate(noun, context);
  addList(noun, context);
  addDescribe(noun, context);
  addAlter(noun, context);
  addDeletion(noun, context);
}
