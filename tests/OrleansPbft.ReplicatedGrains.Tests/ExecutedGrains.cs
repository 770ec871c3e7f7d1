using System.Collections.Immutable;
using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>The state of one replica with grains and a small ledger. Unlike a tester, it executes whole requests.</summary>
internal sealed class ExecutedGrains
{
    public static readonly ClientId Authority = new(1);

    private readonly Dictionary<ClientId, long> _numbers = [];
    private readonly ReplicatedState _state;

    public ExecutedGrains(params Type[] grains)
    {
        var options = new ProtocolOptions { Cluster = new(4), LedgerMiB = 16 };
        Service = new(new(grains, new ServiceCollection().BuildServiceProvider()))
        {
            RoleAuthority = [Authority],
            Members = new(["member"], []),
        };
        Ledger = new(options, [GrainCall.Service, ILedger.ServiceName], [Service], [Authority])
        {
            Retention = 128 << 10,
        };
        _state = new(options, default, Service, Ledger);
    }

    public ReplicatedGrainService Service { get; }

    public LedgerService Ledger { get; }

    /// <summary>Makes a call of the grain with the key "a".</summary>
    public static GrainCall CallOf<TGrain>(string method, params object[] arguments) =>
        new(
            typeof(TGrain).Name,
            "a",
            method,
            [.. arguments.Select(static argument => JsonSerializer.SerializeToElement(argument))]
        );

    /// <summary>Executes a call that must succeed, by default for the role authority.</summary>
    public OperationResult Call(GrainCall call, ClientId? client = null)
    {
        var result = Submit(client ?? Authority, call.Encode())[0];
        Assert.True(result.Status == OperationStatus.Done, $"{result}");
        return result;
    }

    /// <summary>Executes one request for the grains, as a batch of its own.</summary>
    public ImmutableArray<OperationResult> Submit(ClientId client, params IEnumerable<byte[]> operations)
    {
        var number = _numbers[client] = _numbers.GetValueOrDefault(client) + 1;
        var request = new Core.Request(
            new(client, SessionId.Create(new Instant(0).Plus(TimeSpan.FromMinutes(5)), 1), number),
            [.. operations.Select(static operation => ServiceAddress.Add(operation, 0, 2))],
            new byte[1]
        );
        var output = new EffectBuffer();
        Assert.True(
            _state.Execute(
                _state.LastExecuted.Next,
                BatchEncoding.Encode(new(1), [request]),
                View.Initial,
                new(0),
                output
            )
        );
        Assert.True(OperationResults.TryRead(output.Effects[0].ReplyMessage.Results, out var results));
        return results;
    }
}
