using System.Text.Json;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Reads of a grain's data take the same kinds of keys as <c>GetGrain</c>, through any client.</summary>
public sealed class GrainKeyTests
{
    private static readonly Guid Id = new("0a0b0c0d-0000-4000-8000-00000000000f");

    private readonly ReplicatedGrainTester _tester = new(typeof(NumberedBell), typeof(GuidBell), typeof(CompoundBell));

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Integer_Guid_and_compound_keys_find_their_grains()
    {
        await _tester.GetGrain<INumberedBell>(-7).Ring();
        await _tester.GetGrain<IGuidBell>(Id).Ring();
        await _tester.GetGrainFactory().GetGrain<ICompoundBell>(7, "a+b").Ring();

        Assert.True(await _tester.ExistsAsync<INumberedBell>(-7, Cancelled));
        Assert.False(await _tester.ExistsAsync<INumberedBell>(7, Cancelled));
        Assert.True(await _tester.ExistsAsync<IGuidBell>(Id, Cancelled));
        Assert.True(await _tester.ExistsAsync<ICompoundBell>(new GrainKey(7, "a+b"), Cancelled));
        var listed = await _tester.ListKeysAsync<IGuidBell>(cancellationToken: Cancelled);
        Assert.Equal(new GrainKey(Id), new GrainKey(Assert.Single(listed.Keys)));
    }

    [Fact]
    public void A_blank_extension_is_ignored_as_in_Orleans() =>
        Assert.Equal([new GrainKey(7), new GrainKey(Id)], [new GrainKey(7, ""), new GrainKey(Id, " ")]);

    [Fact]
    public void A_key_is_its_text_in_JSON_and_a_null_string_is_no_key()
    {
        string? none = null;
        GrainKey?[] keys = [new GrainKey(7, "savings"), none];

        var json = JsonSerializer.Serialize(keys);

        Assert.Equal("""["7\u002Bsavings",null]""", json);
        Assert.Equal(keys, JsonSerializer.Deserialize<GrainKey?[]>(json));
    }

    [Fact]
    public void A_sequence_number_and_a_grain_key_can_be_keys_in_JSON()
    {
        Dictionary<SequenceNumber, Dictionary<GrainKey, int>> seen = new() { [new(7)] = new() { ["ada"] = 1 } };

        var json = JsonSerializer.Serialize(seen);

        Assert.Equal("""{"7":{"ada":1}}""", json);
        Assert.Equal(seen, JsonSerializer.Deserialize<Dictionary<SequenceNumber, Dictionary<GrainKey, int>>>(json));
    }

    [Fact]
    public async Task A_wrapper_passes_a_long_poll_to_the_inner_client()
    {
        IPbftClient wrapper = new Wrapper(_tester);
        var after = await wrapper.GetLatestEventPositionAsync<INumberedBell>(1, Cancelled);
        var poll = Client.GrainCall.WaitForEvents("NumberedBell", "1", after).Encode();

        var waiting = wrapper.For(PbftServices.Grains).WaitAsync(poll, Cancelled);
        Assert.False(waiting.IsCompleted);
        await _tester.GetGrain<INumberedBell>(1).Ring();

        await waiting;
        Assert.Same(_tester, wrapper.Signer);
    }

    public interface IBell
    {
        Task Ring();
    }

    public interface INumberedBell : IBell, IReplicatedGrain, IGrainWithIntegerKey;

    public interface IGuidBell : IBell, IReplicatedGrain, IGrainWithGuidKey;

    public interface ICompoundBell : IBell, IReplicatedGrain, IGrainWithIntegerCompoundKey;

    public sealed record Rung(int Times);

    public abstract class Bell : ReplicatedGrain
    {
        private int _times;

        public Task Ring()
        {
            Publish(new Rung(++_times));
            return Task.CompletedTask;
        }
    }

    [AllowRead(GrainData.Keys | GrainData.Events)]
    public sealed class NumberedBell : Bell, INumberedBell;

    [AllowRead(GrainData.Keys)]
    public sealed class GuidBell : Bell, IGuidBell;

    [AllowRead(GrainData.Keys)]
    public sealed class CompoundBell : Bell, ICompoundBell;

    private sealed class Wrapper(IPbftClient inner) : DelegatingPbftClient(inner);
}
