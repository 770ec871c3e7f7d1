using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Text;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Services;

namespace OrleansPbft.Tests;

/// <summary>Four replicas that sign whatever a test wants them to say. Their secrets are 1, 2, 3, 4.</summary>
internal sealed class SignedReplicas : IDisposable
{
    public const string Service = "KeyValueStore";

    private readonly ImmutableArray<KeyPair> _keys;
    private readonly ImmutableArray<ReplicaSigner> _signers;

    public SignedReplicas(int firstSecret = 1, int window = 4)
    {
        _keys = [.. Enumerable.Range(firstSecret, 4).Select(KeyOf)];
        Options = new()
        {
            Cluster = new(4),
            SessionWindow = window,
            MaxOperationsPerRequest = 8,
            MaxRequestBytes = 4096,
            MaxResultBytes = 2048,
            MaxBatchBytes = 8192,
        };
        Cluster = new(
            new Membership([.. _keys.Select(static key => key.PublicKey)], AgreedParameters.DigestOf(Service, Options)),
            Options,
            Service
        );
        _signers = [.. Enumerable.Range(0, 4).Select(i => new ReplicaSigner(Cluster.Membership.Id, new(i), _keys[i]))];
    }

    /// <summary>The replicas of an epoch of <see cref="TestMembers"/>.</summary>
    public SignedReplicas(ClusterConfiguration epoch)
    {
        (_keys, Options, Cluster) = ([], epoch.Options, new(epoch));
        _signers =
        [
            .. epoch.Members.Select(
                (member, i) => new ReplicaSigner(epoch.Membership.Id, new(i), TestMembers.PairOf(member.VotingKey))
            ),
        ];
    }

    public ProtocolOptions Options { get; }

    public ClusterInfo Cluster { get; }

    /// <summary>Finds the digest of a request that the replicas answer.</summary>
    public Func<RequestId, Digest> DigestOf { get; set; } = static _ => default;

    public static KeyPair KeyOf(int secret)
    {
        var bytes = new byte[KeyPair.SecretBytes];
        bytes[^1] = (byte)secret;
        return KeyPair.FromSecret(bytes);
    }

    /// <summary>
    /// An authenticated reply of replica <paramref name="i"/>, signed with its own key or with that of
    /// <paramref name="key"/>.
    /// </summary>
    public byte[] Sign(
        int i,
        RequestId request,
        ReplyStatus status,
        byte[]? results = null,
        long sequence = 7,
        long view = 0,
        int? key = null,
        Digest? executed = null
    )
    {
        var reply = new Reply(new(view), request, new(sequence), status, results, new(i))
        {
            RequestDigest = executed ?? DigestOf(request),
        };
        var signer = key is null ? _signers[i] : new ReplicaSigner(Cluster.Membership.Id, new(i), _keys[key.Value]);
        return signer.SignReplies([reply])[0];
    }

    /// <summary>An authenticated reply of replica <paramref name="i"/> to a read.</summary>
    public byte[] SignRead(
        int i,
        ClientId client,
        long number,
        byte[]? results = null,
        long executed = 7,
        long? prepared = null,
        ReadStatus status = ReadStatus.Answered,
        long view = 0
    ) =>
        _signers[i]
            .SignReplies(
                [],
                [new(new(view), client, number, new(executed), new(prepared ?? executed), status, results, new(i))]
            )[0];

    /// <summary>Replies to several requests under one signature of replica <paramref name="i"/>.</summary>
    public byte[][] AuthenticateTogether(int i, params ReadOnlySpan<RequestId> requests)
    {
        var replies = new Reply[requests.Length];
        for (var k = 0; k < replies.Length; k++)
        {
            replies[k] = new(new(0), requests[k], new(7), ReplyStatus.Executed, Results("r"), new(i))
            {
                RequestDigest = DigestOf(requests[k]),
            };
        }

        return _signers[i].SignReplies(replies);
    }

    /// <summary>The encoding of results of operations that all succeeded.</summary>
    public static byte[] Results(params string[] data)
    {
        var bytes = new List<byte>();
        Span<byte> length = stackalloc byte[sizeof(uint)];
        BinaryPrimitives.WriteInt32LittleEndian(length, data.Length);
        bytes.AddRange(length);
        foreach (var result in data)
        {
            bytes.Add((byte)ExecutionStatus.Done);
            BinaryPrimitives.WriteInt32LittleEndian(length, Encoding.UTF8.GetByteCount(result));
            bytes.AddRange(length);
            bytes.AddRange(Encoding.UTF8.GetBytes(result));
        }

        return [.. bytes];
    }

    public void Dispose()
    {
        foreach (var key in _keys)
            key.Dispose();
    }
}
