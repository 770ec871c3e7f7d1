using Orleans.Concurrency;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>No caller keeps a result that came from writes which were rolled back.</summary>
public sealed class ActivationTests
{
    private readonly ReplicatedGrainTester _grains = new(typeof(SerialSource), typeof(SerialHolder));

    [Fact]
    public async Task An_activation_that_changes_another_grain_is_saved_by_a_read_only_call()
    {
        var reader = _grains.GetGrain<ISerialSource>("reader");

        Assert.Equal((1, 2), (await reader.NumberOf("a"), await reader.NumberOf("b")));
        Assert.Equal((3, 4, 3, 1), (await Read("c"), await Read("d"), await Read("c"), await Read("a")));

        Task<int> Read(string key) => _grains.GetGrain<ISerialHolder>(key).Number();
    }

    [Fact]
    public async Task An_activation_that_changes_only_its_own_grain_is_not_saved_by_a_read_only_call()
    {
        Assert.Equal(-1, await _grains.GetGrain<ISerialHolder>("draft").Number());

        Assert.Empty(_grains.ExportRows());
    }

    public interface ISerialSource : IReplicatedGrain, IGrainWithStringKey
    {
        Task<int> Draw();

        Task<int> NumberOf(string holder);
    }

    public interface ISerialHolder : IReplicatedGrain, IGrainWithStringKey
    {
        [ReadOnly]
        Task<int> Number();
    }

    public sealed class SerialSource : ReplicatedGrain, ISerialSource
    {
        private int _last;

        public Task<int> Draw() => Task.FromResult(++_last);

        public Task<int> NumberOf(string holder) => GrainFactory.GetGrain<ISerialHolder>(holder).Number();
    }

    public sealed class SerialHolder : ReplicatedGrain, ISerialHolder
    {
        private int _number;

        public override async Task OnActivateAsync(CancellationToken cancellationToken) =>
            _number = Key == "draft" ? -1 : await GrainFactory.GetGrain<ISerialSource>("all").Draw();

        public Task<int> Number() => Task.FromResult(_number);
    }
}
