namespace OrleansPbft.ReplicatedGrains.Tests.GeneratedClients;

public sealed class PublishedTypesTests
{
    [Fact]
    public void Events_are_found_in_lambdas_async_methods_and_generic_base_classes_with_their_derived_types() =>
        Assert.Equal(
            [typeof(Cash), typeof(Complaint), typeof(Order), typeof(Remark), typeof(Card)], // Card sorts by its alias
            PublishedTypes.Of(new(typeof(PublisherGrain)))
        );

    public interface IPublisherGrain : IReplicatedGrain, IGrainWithStringKey
    {
        Task Print(List<Payment> payments);
    }

    public abstract class PublisherBase<TEvent> : ReplicatedGrain
        where TEvent : class
    {
        protected async Task AnnounceAsync(Task<TEvent> pending) => Publish(await pending);
    }

    public sealed class PublisherGrain : PublisherBase<Order>, IPublisherGrain
    {
        public Task Print(List<Payment> payments)
        {
            payments.ForEach(Publish);
            payments.ForEach(payment => Publish(new Remark($"{payment.Cents} of {payments.Count}")));
            PublishUndescribed(Urgency.Low);
            return AnnounceAsync(Task.FromResult(new Order()));
        }

        private void PublishUndescribed<T>(T value)
            where T : notnull
        {
            Publish(value);
            Publish<object>(value);
        }
    }
}
