using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed class ListEnumerationTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_durable_list_throws_if_its_elements_move_while_it_is_enumerated(bool addsAgain)
    {
        var grain = new ReplicatedGrainTester(typeof(ListRemover)).GetGrain<IListRemover>("a");

        var failure = await Assert.ThrowsAsync<InvalidOperationException>(() => grain.RemoveEach(addsAgain));

        Assert.EndsWith("has changed while it was enumerated. Call ToList() first.", failure.Message);
    }

    public interface IListRemover : IReplicatedGrain, IGrainWithStringKey
    {
        Task RemoveEach(bool addsAgain);
    }

    public sealed class ListRemover([FromKeyedServices("numbers")] IReplicatedList<int> numbers)
        : ReplicatedGrain,
            IListRemover
    {
        public Task RemoveEach(bool addsAgain)
        {
            numbers.Add(1);
            numbers.Add(2);
            foreach (var number in numbers)
            {
                numbers.Remove(number);
                if (addsAgain)
                    numbers.Add(number);
            }

            return Task.CompletedTask;
        }
    }
}
