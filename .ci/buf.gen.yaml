# `npm run generate` writes the TypeScript types of these files, in the form that
# src/base/rpc/protobuf/proto-codec.ts decodes. Those of the other files come with their codecs,
# from .ci/codecs.
version: v2
inputs:
  - directory: proto
    paths:
      - proto/varve/v1/error.proto
      - proto/varve/v1/access.proto
      - proto/varve/v1/admin.proto
      - proto/varve/v1/backup.proto
      - proto/varve/v1/copy.proto
      - proto/varve/v1/group.proto
      - proto/varve/v1/job.proto
      - proto/varve/v1/key.proto
      - proto/varve/v1/schedule.proto
      - proto/varve/v1/transaction.proto
      - proto/varve/v1/watch.proto
      - proto/varve/records/v1/records.proto
      - proto/varve/internal/v1/scheduler.proto
      - proto/varve/internal/v1/transaction_peer.proto
      - proto/varve/internal/v1/controller.proto
      - proto/varve/internal/v1/queue_state.proto
      - proto/varve/internal/v1/erasure.proto
      - proto/varve/internal/v1/cut.proto
      - proto/varve/internal/v1/repair.proto
      - proto/varve/internal/v1/tier.proto
plugins:
  - local: [node, node_modules/ts-proto/protoc-gen-ts_proto]
    out: src/base/rpc/generated
    opt:
      - onlyTypes=true
      - useReadonlyTypes=true
      - useOptionals=messages
      - stringEnums=true
      - enumsAsLiterals=true
      - unrecognizedEnum=false
      - lowerCaseServiceMethods=true
      - useAsyncIterable=true
      - importSuffix=.ts
      - exportCommonSymbols=false
      - comments=false
      - annotateFilesWithVersion=false
