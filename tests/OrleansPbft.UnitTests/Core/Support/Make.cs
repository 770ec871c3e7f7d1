using System.Text;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// Builds messages for tests. Envelopes are stand-ins with unique content, because the core never reads them.
/// </summary>
internal static class Make
{
    public static readonly Instant Noon = new(1_700_000_000_000_000);

    public static ClientId Client(int number = 1) => new((UInt128)number);

    public static RequestId Id(long number, long session = 1, int client = 1) =>
        new(Client(client), Session(session), number);

    /// <summary>A session that expires nine minutes after noon.</summary>
    public static SessionId Session(long number = 1) =>
        SessionId.Create(Noon.Plus(TimeSpan.FromMinutes(9)), (int)number);

    /// <summary>A request that the service ignores, in a session of its own.</summary>
    public static Request Ping(int client = 1, long session = 7) =>
        Request(1, 1_000_000 + session, client, RecordingService.Ping);

    public static Request Request(long number, long session = 1, int client = 1, params string[] operations)
    {
        if (operations.Length == 0)
            operations = [$"op {client}/{session}/{number}"];
        return new(
            Id(number, session, client),
            [.. operations.Select(o => (ReadOnlyMemory<byte>)Encoding.UTF8.GetBytes(o))],
            Bytes($"request {client} {session} {number} {string.Join('|', operations)}")
        );
    }

    public static Read Read(long number, int client = 1, params string[] operations)
    {
        if (operations.Length == 0)
            operations = ["last"];
        return new(
            Client(client),
            number,
            [.. operations.Select(o => (ReadOnlyMemory<byte>)Encoding.UTF8.GetBytes(o))],
            Bytes($"read {client} {number}")
        );
    }

    public static Batch Batch(Instant timestamp, params Request[] requests) =>
        BatchEncoding.Encode(timestamp, [.. requests]);

    public static PrePrepare PrePrepare(long sequence, Batch batch, int sender = 0, long view = 0) =>
        new(new(view), new(sequence), batch, new(sender), Bytes($"pre-prepare {view} {sequence} {batch.Digest}"));

    public static PrePrepare PrePrepare(long sequence, params Request[] requests) =>
        PrePrepare(sequence, Batch(Noon.Plus(TimeSpan.FromMilliseconds(sequence)), requests));

    public static Vote Prepare(PrePrepare proposal, int sender) =>
        new(VotePhase.Prepare, proposal.View, proposal.Sequence, proposal.Digest, new(sender));

    public static Vote Commit(PrePrepare proposal, int sender) =>
        new(VotePhase.Commit, proposal.View, proposal.Sequence, proposal.Digest, new(sender));

    public static Digest Digest(string text) => OrleansPbft.Digest.Of(Encoding.UTF8.GetBytes(text));

    public static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);
}
