using System.Buffers;

namespace OrleansPbft.Circles;

/// <summary>Operations of one caller, which run in order.</summary>
/// <param name="TraceParent">The caller's W3C trace context, which no silo may see; null for none.</param>
internal sealed record PrivateRequest(string? TraceParent, Bytes[] Operations)
{
    /// <summary>The most operations of one submission.</summary>
    public const int MaxOperations = 1024;
}

/// <summary>Seals the calls of one participant, and their results. The parties can derive its key. Thread-safe.</summary>
internal sealed class CallCipher(byte[] key)
{
    private readonly Siv _siv = new(key);

    public byte[] SealCalls(Guid id, IReadOnlyList<PrivateRequest> requests)
    {
        var plain = new ArrayBufferWriter<byte>();
        plain.WriteVarint(requests.Count);
        foreach (var request in requests)
        {
            plain.WritePrefixed(Encoding.ASCII.GetBytes(request.TraceParent ?? ""));
            plain.WriteVarint(request.Operations.Length);
            foreach (var operation in request.Operations)
                plain.WritePrefixed(operation.Span);
        }

        return Seal(id, "calls"u8, plain);
    }

    /// <returns>No requests if the submitter has sent garbage. All hosts find that alike, so the entry settles.</returns>
    public PrivateRequest[] OpenCalls(Guid id, Bytes message)
    {
        var reader = new WireReader(Open(id, "calls"u8, message));
        try
        {
            var requests = new PrivateRequest[ReadCount(ref reader, PrivateRequest.MaxOperations)];
            for (int i = 0, room = PrivateRequest.MaxOperations; i < requests.Length; i++)
            {
                var trace = reader.ReadPrefixed() is { IsEmpty: false } text
                    ? Encoding.ASCII.GetString(text.Span)
                    : null;
                var operations = new Bytes[ReadCount(ref reader, room)];
                for (var j = 0; j < operations.Length; j++, room--)
                    operations[j] = reader.ReadPrefixed();
                requests[i] = new(trace, operations);
            }

            return requests;
        }
        catch (FormatException)
        {
            return [];
        }
    }

    public byte[] SealResults(Guid id, IReadOnlyList<OperationResult> results)
    {
        var plain = new ArrayBufferWriter<byte>();
        plain.WriteVarint(results.Count);
        foreach (var result in results)
        {
            plain.WriteVarint((byte)result.Status);
            plain.WritePrefixed(result.Data.Span);
        }

        return Seal(id, "results"u8, plain);
    }

    /// <returns>Null unless a party has sealed the results for this submission.</returns>
    public OperationResult[]? OpenResults(Guid id, Bytes message)
    {
        var reader = new WireReader(Open(id, "results"u8, message));
        try
        {
            var results = new OperationResult[ReadCount(ref reader, PrivateRequest.MaxOperations)];
            for (var i = 0; i < results.Length; i++)
                results[i] = new(
                    (ExecutionStatus)ReadCount(ref reader, (int)ExecutionStatus.NotFinished),
                    reader.ReadPrefixed()
                );
            return results;
        }
        catch (FormatException)
        {
            return null;
        }
    }

    private static int ReadCount(ref WireReader reader, int max) =>
        reader.ReadVarint() is >= 0 and var count && count <= max ? (int)count : throw new FormatException();

    private byte[] Seal(Guid id, ReadOnlySpan<byte> kind, ArrayBufferWriter<byte> plain)
    {
        var padded = new byte[Padding.Of(plain.WrittenCount)];
        plain.WrittenSpan.CopyTo(padded);
        var bytes = id.ToByteArray(bigEndian: true);
        return _siv.Seal(bytes.AsSpan(..Siv.NonceBytes), [.. kind, .. bytes], padded);
    }

    private byte[]? Open(Guid id, ReadOnlySpan<byte> kind, Bytes message) =>
        id.ToByteArray(bigEndian: true) is var bytes
            ? _siv.TryOpen(bytes.AsSpan(..Siv.NonceBytes), [.. kind, .. bytes], message.Span)
            : null;
}
