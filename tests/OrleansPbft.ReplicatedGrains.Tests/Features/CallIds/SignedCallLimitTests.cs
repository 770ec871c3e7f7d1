using System.Security.Cryptography;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Signed calls at the limits of results, of outcomes and of the state.</summary>
public sealed class SignedCallLimitTests : IDisposable
{
    private const int MaxResultBytes = 2048;

    private static readonly ClientId Relay = TestReplica.Authority;

    private readonly ECDsa _key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
    private readonly ReplicatedGrainService _grains = new(
        new GrainClasses([typeof(Memo)], new ServiceCollection().BuildServiceProvider())
    )
    {
        Options = new() { Cluster = new(4) },
        RoleAuthority = [Relay],
    };
    private ICallRunner _runner = null!;
    private int _position;

    public interface IMemo : IReplicatedGrain, IGrainWithStringKey
    {
        Task<string> Write(int chars);

        Task Refuse(int chars);

        [AllowWhenFull]
        Task Delete();
    }

    public void Dispose() => _key.Dispose();

    [Theory]
    [InlineData(nameof(IMemo.Write), 1 << 20)]
    [InlineData(nameof(IMemo.Refuse), 1 << 20)]
    [InlineData(nameof(IMemo.Refuse), MaxResultBytes)]
    public void An_outcome_of_any_size_fits_and_can_be_repeated(string method, int maxBatchBytes)
    {
        var options = Start(maxBatchBytes);
        for (var chars = MaxResultBytes - 400; chars <= MaxResultBytes; chars += 8)
        {
            var token = Sign(method, $"{chars}");
            Assert.All([Run(token), Run(token)], tried =>
            {
                Assert.Equal(ExecutionStatus.Done, tried.Result.Status);
                Assert.InRange(tried.Outcome.Length, 0, options.MaxOutcomeBytes);
            });
        }
    }

    [Fact]
    public void A_full_state_has_room_for_the_id_of_a_deletion_and_for_no_other()
    {
        Start(maxBatchBytes: 1 << 20);
        Run(Sign(nameof(IMemo.Write), "1"));

        Assert.Contains("returned", $"{Run(Sign(nameof(IMemo.Delete)), isFull: true).Result}");
        Assert.Equal(ExecutionStatus.Failed, Run(Sign(nameof(IMemo.Delete)), isFull: true).Result.Status);
    }

    [Fact]
    public void A_call_with_an_id_pays_for_each_member_that_its_digest_hashes()
    {
        const int Members = 5000;
        Start(maxBatchBytes: 1 << 20);
        var token = Sign(
            nameof(IMemo.Write),
            $"{{{string.Join(',', Enumerable.Range(0, Members).Select(static i => $"\"{i}\":0"))}}}"
        );

        Assert.All([token, token, SignedCall.Parse(token).Call.Encode()], operation =>
            Assert.InRange(Run(operation).Work, Members * GrainPrices.StepsPerDigestMember, long.MaxValue)
        );
    }

    private ProtocolOptions Start(int maxBatchBytes)
    {
        var options = new ProtocolOptions
        {
            Cluster = new(4),
            MaxResultBytes = MaxResultBytes,
            MaxBatchBytes = maxBatchBytes,
        };
        _runner = _grains.CreateRunner(options, static (_, _, _) => { });
        _runner.Open(_grains.State);
        Run(GrainCall.SetRoles($"{Relay}", "relay@bank", []).Encode());
        Run(GrainCall.SetRoles($"{new CallSigner(_key).Id}", "ada@bank", [], isRelayed: true).Encode());
        return options;
    }

    private byte[] Sign(string method, string? chars = null)
    {
        var arguments = chars is null ? "{}" : $$"""{"chars":{{chars}}}""";
        var call = GrainCall.Decode(
            Encoding.UTF8.GetBytes($$"""{"grain":"Memo","key":"a","call":"{{method}}","args":{{arguments}}}""")
        );
        var claims = new CallClaims($"{_grains.Cluster}", $"{Relay}", $"{_position}", Expiry: 60, IsRead: false, call);
        return Encoding.UTF8.GetBytes(new CallSigner(_key).Sign(claims));
    }

    private TriedCall Run(byte[] operation, bool isFull = false) =>
        _runner.Run(
            operation,
            new(Relay, new(1), new(++_position), 0, 0, FormatVersions.Newest) { IsStateFull = isFull },
            monitor: null
        );

    public sealed class RefusalException(string text) : Exception("No.")
    {
        public string Text { get; } = text;
    }

    public sealed class Memo : ReplicatedGrain, IMemo
    {
        private int _chars;

        public Task<string> Write(int chars)
        {
            _chars = chars;
            return Task.FromResult(new string('x', _chars));
        }

        public Task Refuse(int chars) => throw new RefusalException(new('x', chars));

        public Task Delete()
        {
            DeleteGrain();
            return Task.CompletedTask;
        }
    }
}
