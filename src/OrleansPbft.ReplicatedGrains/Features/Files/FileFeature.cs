namespace OrleansPbft.ReplicatedGrains;

/// <summary>Ties uploaded files to their grains, which accept and delete them.</summary>
internal sealed class FileFeature : CheckedFeature
{
    public static void RequireFormat(GrainFormat format)
    {
        if (!format.HasFiles)
            throw new OperationRejectedException(
                $"Files need FormatVersion 3, and this cluster has {format.Version}. See 'pbft docs upgrades upgrade-orleanspbft'."
            );
    }

    public static OperationRejectedException Missing(string id) =>
        new($"There is no file {id}. It was deleted, or no grain has accepted it within a day. It needs a new upload.");

    /// <returns>The file's readers.</returns>
    public static string[] Accept(GrainActivation grain, FileReference reference)
    {
        var transaction = grain.Transaction;
        var file = FindOwn(grain, reference, "accept a file") ?? throw Missing(reference.Id);
        // Also for a file that the grain has, or anybody could pass that off as their own.
        if (
            transaction.Caller != file.Uploader
            || (file.Readers is not [] && file.Sender != transaction.CallerInfo?.Name)
        )
            throw new OperationRejectedException(
                $"Only a call of its uploader can have the file {reference.Id} accepted."
            );
        if (file.Expiry is not null)
            new FileStore(transaction.State).Put(reference.Id, file, file with { Expiry = null });
        return file.Readers;
    }

    /// <returns>False if the grain has no such file.</returns>
    public static bool Delete(GrainActivation grain, FileReference reference)
    {
        if (FindOwn(grain, reference, "delete a file") is not { Expiry: null })
            return false;
        Release(grain.Transaction.Call!, reference.Id);
        return true;
    }

    public override void OnDeleting(GrainActivation grain)
    {
        if (grain.Transaction is not { Format.HasFiles: true, Call: { } call })
            return;
        while (call.State.Keys(FileStore.ByGrain + grain.Path.Prefix).FirstOrDefault() is { } id)
        {
            GrainMeter.Charge(GrainPrices.StepsPerRecord);
            Release(call, id);
        }
    }

    public override bool TryDeleteOneOf(RunningCall call, string type)
    {
        if (call.State.Keys($"{FileStore.ByGrain}{type}/").FirstOrDefault() is not { } key)
            return false;
        Release(call, key[(key.LastIndexOf('/') + 1)..]);
        return true;
    }

    public override bool TryImport(GrainImport import, RowKind kind, string key, ReadOnlyMemory<byte> value)
    {
        if (kind.Prefix != FileStore.Prefix)
            return false;
        var file = StoredFile.Format.Decode(value);
        if (
            !import.Format.HasFiles
            || file?.Path.Name is null
            || file.Digest is null
            || file.Readers is null
            || file.Expiry < 0
        )
            throw new InvalidDataException(
                "The line is a file, which needs FormatVersion 3, and the form that an export has."
            );
        var (files, id) = (new FileStore(import.State), key[FileStore.Prefix.Length..]);
        files.Put(id, before: null, file);
        if (import.Classes.Find(file.Path.Name) is null) // the import has left out the grain that could delete it
            files.Release(id, file);
        return true;
    }

    public override string? CheckImported(StoredStateCheck check, RowKind kind, string key)
    {
        if (kind.Prefix != FileStore.Prefix)
            return FileStore.IsWellFormed(key, check.State) ? null : "it is malformed.";
        var (files, id, digest) = (new FileStore(check.State), key[FileStore.Prefix.Length..], Digest.Zero);
        var file = files.Find(id);
        for (var i = 0; i < file?.Chunks && files.FindChunk(id, i) is { } chunk; i++)
            digest = FileOperation.Extend(digest, chunk);
        return file is null || file.Digest == digest.ToHex()
            ? null
            : "a chunk of this file is missing, or was changed.";
    }

    private static StoredFile? FindOwn(GrainActivation grain, FileReference reference, string change)
    {
        RequireFormat(grain.Transaction.Format);
        grain.Transaction.RequireWriter(change);
        GrainMeter.Charge(GrainPrices.StepsPerRecord);
        var file = new FileStore(grain.Transaction.State).Find(reference.Id);
        if (file is not null && file.Path != grain.Path)
            throw new OperationRejectedException(
                $"The file {reference.Id} was uploaded for {file.Grain}, and not for {grain.Path}."
            );
        // A grain compares whole references, so one with only the same id must not name the file.
        return file is null || (file.IsComplete && file.Length == reference.Length && file.Digest == reference.Digest)
            ? file
            : throw new OperationRejectedException(
                $"The file {reference.Id} is incomplete, or does not match its reference."
            );
    }

    private static void Release(RunningCall call, string id)
    {
        var files = new FileStore(call.State);
        files.Release(id, files.Find(id)!);
        call.Ordered!.Effects |= OperationEffects.Scheduled;
    }
}
