using System.Collections.Concurrent;
using System.Text;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Attacks;

/// <summary>Sends each request of an <see cref="OperationAttack"/> to all replicas, and the next as soon as they have answered.</summary>
/// <remarks>
/// Unlike <see cref="PbftClient"/>, it never backs off, splits a request, or orders a read. It has no session keys, so the
/// replicas must verify signatures and sign their replies.
/// </remarks>
internal sealed class FaultyClient(
    EpochFollower connection,
    KeyPair key,
    OperationAttack attack,
    OperationSource source
) : IEnvelopeReceiver
{
    private const int EnvelopeOverhead = 512;

    private static readonly TimeSpan RetransmitAfter = TimeSpan.FromSeconds(30);

    /// <summary>A replica does not answer a read that it has abandoned.</summary>
    private static readonly TimeSpan NextReadAfter = TimeSpan.FromSeconds(3);

    private readonly WireLimits _limits = new(connection.Cluster.Options);
    private readonly byte[] _expectedText = Encoding.UTF8.GetBytes(attack.ExpectedText);
    private readonly ConcurrentDictionary<(SessionId Session, long Number), Call> _calls = [];
    private readonly Lock _building = new();
    private int _operations;
    private long _reads;
    private long _executed;
    private OperationResult? _firstResult;

    bool IEnvelopeReceiver.IsWaiting => true;

    public static SessionId NewSession() =>
        SessionId.Create(
            new(DateTimeOffset.UtcNow.AddMinutes(9).ToUnixTimeMilliseconds() * 1000),
            Random.Shared.Next()
        );

    /// <inheritdoc cref="AttackRun"/>
    public async Task<long> RunAsync(CancellationToken stop)
    {
        using var attached = connection.Transport.Attach(key.PublicKey.ClientId, this);
        await Task.WhenAll(Enumerable.Range(0, attack.InFlight).Select(_ => CallAsync(stop)));
        if (_executed == 0)
            await Console.Error.WriteLineAsync(
                $"{attack.Name} had no expected result. The first was: {_firstResult}",
                CancellationToken.None
            );
        return _executed;
    }

    void IEnvelopeReceiver.OnEnvelope(ReadOnlyMemory<byte> envelope)
    {
        if (
            EnvelopeFrame.TryRead(envelope, _limits, out var frame) != RejectReason.None
            || MessageEncoding.TryRead(frame, _limits, out var input) != RejectReason.None
        )
            return;
        if (input.Kind == InputKind.Reply && input.Reply is var reply && Reply.IsExecution(reply.Status))
            OnAnswer((reply.Request.Session, reply.Request.Number), reply.Results);
        else if (input.Kind == InputKind.ReadReply && input.ReadReply is { Status: ReadStatus.Answered } read)
            OnAnswer((default, read.Number), read.Results);
    }

    void IEnvelopeReceiver.OnConnected(ReplicaSet replicas)
    {
        foreach (var call in _calls.Values)
            connection.Transport.Send(replicas, call.Envelope, trace: default);
    }

    void IEnvelopeReceiver.OnNotListed() => Console.Error.WriteLine("The attacker is not on the list of clients.");

    void IEnvelopeReceiver.OnClosed() => _calls.Clear();

    private async Task CallAsync(CancellationToken stop)
    {
        var signer = new ClientSigner(connection.Cluster.Membership.Id, key, _limits);
        var session = attack.IsRead ? default : NewSession();
        for (var sent = 1L; !stop.IsCancellationRequested; sent++)
        {
            var number = attack.IsRead ? Interlocked.Increment(ref _reads) : sent;
            var call = _calls[(session, number)] = new(
                attack.IsRead
                    ? signer.SignRead(number, NextOperations()).Envelope
                    : signer.SignRequest(session, number, NextOperations()).Envelope
            );
            var to = attack.IsStaggered
                ? ReplicaSet.Empty.With(new((int)(number % _limits.Replicas)))
                : connection.Cluster.Size.All;
            do
            {
                connection.Transport.Send(to, call.Envelope, trace: default);
                await call
                    .Answered.Task.WaitAsync(attack.IsRead ? NextReadAfter : RetransmitAfter, CancellationToken.None)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            } while (!attack.IsRead && !call.Answered.Task.IsCompleted);
        }
    }

    private ReadOnlyMemory<byte>[] NextOperations()
    {
        List<ReadOnlyMemory<byte>> operations = [];
        var room = _limits.MaxRequestBytes - EnvelopeOverhead;
        lock (_building)
        {
            for (
                ;
                operations.Count < Math.Min(attack.OperationsPerRequest, _limits.MaxOperationsPerRequest);
                _operations++
            )
            {
                var operation = source(_operations);
                room -= MessageEncoding.OperationHeaderBytes + sizeof(byte) + operation.Length;
                if (room < 0)
                    break;
                operations.Add(operation);
            }
        }

        return connection.Cluster.Address(operations, connection.Cluster.IndexOfService(attack.Name.Split('/')[0]));
    }

    private void OnAnswer((SessionId, long) id, ReadOnlyMemory<byte> encoded)
    {
        if (!_calls.TryGetValue(id, out var call))
            return;
        var answers = call.CountAnswer();
        if (answers == 1 && OperationResults.TryRead(encoded, out var results))
        {
            _firstResult ??= results[0] with { Data = results[0].Data.ToArray() };
            Interlocked.Add(
                ref _executed,
                results.Count(result =>
                    result.Status == attack.Expected && result.Data.Span.IndexOf(_expectedText) >= 0
                )
            );
        }

        if (
            answers
            != (
                attack.IsStaggered ? 1
                : attack.IsRead ? _limits.Replicas
                : _limits.Quorum
            )
        )
            return;
        _calls.TryRemove(id, out _);
        call.Answered.SetResult();
    }

    private sealed class Call(ReadOnlyMemory<byte> envelope)
    {
        private int _answers;

        public ReadOnlyMemory<byte> Envelope => envelope;

        public TaskCompletionSource Answered { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public int CountAnswer() => Interlocked.Increment(ref _answers);
    }
}
