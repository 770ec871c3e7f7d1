using System.Buffers.Binary;

namespace OrleansPbft.Security;

/// <summary>
/// Authenticates the requests and reads of one client. Each is signed, and carries a MAC for each replica. Thread-safe.
/// </summary>
/// <param name="keyPair">The client's keys. The signer does not dispose them.</param>
/// <param name="signatures">The process's cache of signatures, if replicas run in it, too.</param>
/// <param name="sessions">The client's session keys; null to leave out the MACs.</param>
internal sealed class ClientSigner(
    ClusterId cluster,
    KeyPair keyPair,
    WireLimits limits,
    SignatureCache? signatures = null,
    SessionKeys? sessions = null
)
{
    private readonly EnvelopeSigner _signer = new(keyPair, signatures);
    private readonly byte[] _publicKey = keyPair.PublicKey.ToArray();

    public ClientId Client { get; } = keyPair.PublicKey.ClientId;

    /// <summary>How many bytes the MACs take in each envelope.</summary>
    public int AuthenticatorBytes => sessions is null ? 0 : EnvelopeEncoding.AuthenticatorBytes(limits.Replicas);

    /// <summary>Authenticates a request of one or more operations.</summary>
    /// <param name="number">The request's number, 1 or more, in its session.</param>
    /// <param name="operations">From 1 to <see cref="WireLimits.MaxOperationsPerRequest"/> operations. They are copied.</param>
    /// <exception cref="ArgumentException">
    /// A number is out of range, there are no or too many operations, or they are too long together.
    /// </exception>
    public Request SignRequest(SessionId session, long number, ReadOnlySpan<ReadOnlyMemory<byte>> operations)
    {
        if (session.Value < 1)
            throw new ArgumentException($"{session} is not a session.", nameof(session));
        if (number is < 1 or > WireLimits.MaxNumber)
            throw new ArgumentException($"{number} is not the number of a request.", nameof(number));
        var envelope = Begin(MessageKind.Request, operations, out var writer);
        MessageEncoding.WriteRequest(ref writer, session, number, operations);
        Finish(envelope, ref writer);
        return new(
            new(Client, session, number),
            Slices(envelope, operations, MessageEncoding.MinRequestBodyBytes),
            envelope
        );
    }

    /// <summary>
    /// Prepares a request to be sent again. Replicas answer under the session key that the request's MACs name. If that
    /// key was replaced meanwhile, the client might be unable to verify the answer, so the MACs are recomputed. The
    /// signature stays.
    /// </summary>
    public Request Renew(Request request)
    {
        if (sessions is null)
            return request;
        var macs = request.Envelope.Length - AuthenticatorBytes;
        if (sessions.Generation == BinaryPrimitives.ReadInt64LittleEndian(request.Envelope.Span[macs..]))
            return request;
        var envelope = request.Envelope.ToArray(); // a copy, because the old envelope may still be on its way
        sessions.WriteAuthenticator(
            SigningHash.OfEnvelope(envelope.AsSpan(0, macs - EnvelopeEncoding.SignatureTagBytes)),
            envelope.AsSpan(macs)
        );
        return new(request.Id, request.Operations, envelope);
    }

    /// <summary>Authenticates a read, or without operations its probe.</summary>
    /// <param name="number">1 or more. The client must not use it for another read.</param>
    /// <param name="operations">Up to <see cref="WireLimits.MaxOperationsPerRequest"/> operations. They are copied.</param>
    /// <exception cref="ArgumentException">
    /// The number is below 1, there are too many operations, or they are too long together.
    /// </exception>
    public Read SignRead(long number, ReadOnlySpan<ReadOnlyMemory<byte>> operations)
    {
        if (number < 1)
            throw new ArgumentException($"{number} is not the number of a read.", nameof(number));
        var envelope = Begin(MessageKind.Read, operations, out var writer);
        MessageEncoding.WriteRead(ref writer, number, operations);
        Finish(envelope, ref writer);
        return new(Client, number, Slices(envelope, operations, MessageEncoding.MinReadBodyBytes), envelope);
    }

    /// <summary>Checks the limits of a REQUEST or READ, and returns its envelope with the header written.</summary>
    private byte[] Begin(MessageKind kind, scoped ReadOnlySpan<ReadOnlyMemory<byte>> operations, out WireWriter writer)
    {
        var name = kind == MessageKind.Read ? "read" : "request";
        if ((operations.IsEmpty && kind != MessageKind.Read) || operations.Length > limits.MaxOperationsPerRequest)
        {
            throw new ArgumentException(
                $"A {name} must contain 1 to {limits.MaxOperationsPerRequest} operations, not {operations.Length}.",
                nameof(operations)
            );
        }

        var operationBytes = 0L;
        foreach (var operation in operations)
            operationBytes += operation.Length;
        var length =
            kind == MessageKind.Read
                ? MessageEncoding.ReadEnvelopeBytes(operations.Length, operationBytes)
                : MessageEncoding.RequestEnvelopeBytes(operations.Length, operationBytes);
        length += AuthenticatorBytes;
        if (length > limits.MaxRequestBytes)
        {
            throw new ArgumentException(
                $"The {name} is {length} bytes long; at most {limits.MaxRequestBytes} are allowed.",
                nameof(operations)
            );
        }

        var envelope = new byte[length];
        writer = new(envelope);
        var bodyBytes = envelope.Length - AuthenticatorBytes - EnvelopeEncoding.SignedBytes(kind);
        EnvelopeEncoding.WriteHeader(ref writer, cluster, _publicKey, bodyBytes, kind);
        return envelope;
    }

    private void Finish(Span<byte> envelope, ref WireWriter writer)
    {
        var hash = _signer.Sign(envelope, ref writer, sessions is null ? TagType.Signature : TagType.SignatureAndMacs);
        sessions?.WriteAuthenticator(hash, envelope[writer.Position..]);
    }

    private static ImmutableArray<ReadOnlyMemory<byte>> Slices(
        byte[] envelope,
        ReadOnlySpan<ReadOnlyMemory<byte>> operations,
        int minBodyBytes
    )
    {
        var slices = new ReadOnlyMemory<byte>[operations.Length];
        var position = EnvelopeEncoding.HeaderBytes(MessageKind.Request) + minBodyBytes;
        for (var i = 0; i < slices.Length; i++)
        {
            position += MessageEncoding.OperationHeaderBytes;
            slices[i] = envelope.AsMemory(position, operations[i].Length);
            position += operations[i].Length;
        }

        return ImmutableCollectionsMarshal.AsImmutableArray(slices);
    }
}
