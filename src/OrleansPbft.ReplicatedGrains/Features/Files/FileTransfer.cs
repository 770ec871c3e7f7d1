namespace OrleansPbft.ReplicatedGrains;

/// <summary>Runs a <see cref="FileOperation"/>, for which no grain is loaded (docs/reference/file-format.md).</summary>
internal sealed class FileTransfer(RunningCall call, ClientId client, FileOperation operation)
{
    private const int MaxHeaderBytes = 32 << 10;

    private static readonly TimeSpan Lifetime = TimeSpan.FromDays(1);

    private readonly FileStore _files = new(call.State);

    /// <exception cref="OperationRejectedException">The operation is refused.</exception>
    public byte[] Run()
    {
        FileFeature.RequireFormat(call.Format);
        var file = _files.Find(operation.Id);
        if (operation.IsRead)
            return (file is null ? null : _files.FindChunk(operation.Id, operation.Index))
                ?? throw FileFeature.Missing(operation.Id);
        var ordered = call.Ordered ?? throw new OperationRejectedException("The call is not read-only.");
        var clients = new ClientDirectory(call.State, call.Runner.Settings.RoleAuthority);
        if (operation.Sender != client && clients.FindRelayRefusal(client, operation.Sender) is { } refusal)
            throw new OperationRejectedException(refusal);
        if (file is not null && file.Uploader != operation.Sender)
            throw new OperationRejectedException($"Another key uploads the file {operation.Id}.");
        if (file is not null)
            ordered.ChargeTo(file.Member); // who gets the space back, though the uploader may have a name by now

        var next = file;
        if (operation.Previous == default && file is not { Expiry: null })
        {
            var expiry = ordered.Context.Timestamp.Plus(Lifetime).Microseconds;
            next = (file ?? Begin(clients)) with { Expiry = expiry };
            ordered.Effects |= OperationEffects.Scheduled;
        }
        else if (file is { IsComplete: false } && file.Digest == operation.Previous.ToHex())
        {
            next = Append(file);
        }

        // Any other write is a repetition, or of other content. The sender tells which from the result.
        if (next != file)
            _files.Put(operation.Id, file, next!);
        return ServiceJson.Encode(
            next is null ? throw FileFeature.Missing(operation.Id) : new FileProgress(next.Chunks, next.Digest)
        );
    }

    private StoredFile Begin(ClientDirectory clients)
    {
        var bytes = operation.Chunks.Span;
        if (bytes.Length > MaxHeaderBytes || operation.Id != FileOperation.IdOf(operation.Sender, bytes))
            throw new OperationRejectedException("The file's header is too large, or does not match its id.");
        if (_files.FindChunk(operation.Id, 0) is not null)
            throw FileFeature.Missing(operation.Id);
        var header = ServiceJson.DecodeOperation<FileHeader>(bytes);
        var (grain, path) = call.Classes.Resolve(GrainPath.Parse(header.Grain) ?? new(header.Grain, ""));

        // A stranger who may change no grain must not be able to fill the state. A server's users are unknown here.
        if (
            clients.Find(operation.Sender) is null
            && !Array.Exists(grain.Methods, static one =>
                !one.Method.IsReadOnly && one.Rule.FindRefusal(callingGrain: null, static () => null) is null
            )
        )
            throw new OperationRejectedException(
                $"The client {operation.Sender} has no name, and may call no method that changes {path}. So it cannot upload a file for that grain."
            );
        call.Steps += GrainPrices.StepsPerToken;
        var key = header.Key is { } json ? SealedEnvelope.FromJson(json) : null;
        if (
            header.Key is not null
            && (
                key is null
                || !SealedArguments.IsKeyOf(operation.Sender, key.Signer, call.Runner.Settings.Members)
                || key.Grain != header.Grain
                || !key.HasValidSignature()
            )
        )
            throw new OperationRejectedException(
                "The file's key is damaged, or its uploader has not sealed it for this grain."
            );
        RequireRoom();
        _files.PutChunk(operation.Id, 0, bytes);
        return new(
            $"{path}",
            operation.Sender,
            key?.Sender,
            [.. key?.Readers ?? []],
            call.Ordered!.Context.Member,
            Chunks: 1,
            Length: 0,
            FileOperation.Extend(default, bytes).ToHex(),
            Expiry: null
        );
    }

    private StoredFile Append(StoredFile file)
    {
        RequireRoom();
        var (digest, chunks, length) = (operation.Previous, file.Chunks, file.Length);
        for (var rest = operation.Chunks.Span; !rest.IsEmpty; chunks++)
        {
            var chunk = rest[..Math.Min(rest.Length, FileOperation.ChunkBytes)];
            rest = rest[chunk.Length..];
            if (chunk.Length < Floe.Overhead)
                throw new OperationRejectedException("A chunk of the file is too short.");
            if ((length += chunk.Length - Floe.Overhead) > FileReference.MaxLength)
                throw new OperationRejectedException(FileReference.TooLarge);
            _files.PutChunk(operation.Id, chunks, chunk);
            digest = FileOperation.Extend(digest, chunk);
        }

        return file with
        {
            Chunks = chunks,
            Length = length,
            Digest = digest.ToHex(),
        };
    }

    /// <summary>An upload must leave room for calls, among them the one that accepts it.</summary>
    private void RequireRoom()
    {
        if (call.Ordered!.Context is { IsStateNearlyFull: true, Member: var member })
            throw new OperationRejectedException(
                $"Files may fill nine tenths of the state's quota{(member is null ? "" : $", and of the share of {member}")}, and that much is used. Delete files, or have MaxStateMiB or MaxMemberMiB raised. Then continue the upload."
            );
    }
}
