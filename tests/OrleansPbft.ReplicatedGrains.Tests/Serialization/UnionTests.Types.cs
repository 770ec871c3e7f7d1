using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Streams;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed partial class UnionTests
{
    public interface IShelter : IReplicatedGrain, IGrainWithStringKey
    {
        Task Admit(Pet pet);

        Task<string> Relay(Pet pet);

        [ReadOnly]
        Task<string> Describe();

        Task Feed();

        [ReadOnly]
        Task FeedWhileReading();

        Task<Option<string?>> Loose(Option<string?> value);

        Task<Option<string>> Strict(Option<string> value);

        Task<Pet?> Optional(Pet? value);

        Task Adopt(Adoption value);

        Task<Outcome<string>> Echo(Outcome<string> value);
    }

    public interface IVet : IReplicatedGrain, IGrainWithStringKey
    {
        Task<Outcome<Pet>> Examine(Pet pet);

        [OneWay]
        Task Notify(Pet pet);

        Task<string> Seen();
    }

    public interface IPetDiary : IReplicatedGrain, IGrainWithStringKey
    {
        Task<string> Write();
    }

    public interface IKeeper : IReplicatedGrain, IGrainWithStringKey
    {
        Task Fill();
    }

    public sealed record Cat([property: Id(0)] string Name);

    public sealed class Dog
    {
        public int Meals { get; set; }
    }

    public sealed record Fish;

    public sealed record Adoption(Pet Pet);

    public sealed record Some<T>(T Value);

    [Alias("Second.Cat")]
    public sealed record Kitten([property: Id(0)] string Name);

    [Retired(0)]
    [Alias("Third.Cat")]
    public sealed record Stray;

    public union Pet(Cat, Dog, int);

    public union Animal(Dog, Fish, int, Kitten);

    public union AnonymousPet(Stray, Dog, int);

    public union NoCats(Dog, int);

    public union Visitor(Cat, Fish);

    public union Option<T>(T, Some<T>);

    public union Tree(long?, string, Tree[], IReadOnlyDictionary<string, Tree>, Pet, Outcome<int>, uint[], int[]);

    public union Overlapping(IEnumerable<int>, List<int>);

    public union Namesakes(Cat, Kitten);

    public union Spot((int Row, int Column), string);

    public union SwappedSpot((int Column, int Row), string);

    public closed record Outcome<T>;

    public sealed record Passed<T>(T Value) : Outcome<T>;

    public sealed record Many<T>(List<T> Values) : Outcome<List<T>>;

    public sealed record Counted<T>(T Count) : Outcome<T>
        where T : struct;

    public closed record Problem<T> : Outcome<T>;

    public sealed record Failed<T>(string Why) : Problem<T>;

    public sealed record Worded(string Text) : Outcome<string>;

    public abstract record Open<T>;

    public sealed record Unseen<T> : Open<T>;

    [Union]
    public readonly struct Typed(int number) : IUnion
    {
        private readonly int _number = number;

        public object Value => _number;
    }

    [Union]
    public sealed class Boxed(int number) : IUnion
    {
        public object? Value { get; } = number;
    }

    [AllowAnonymous, KeepHistory]
    [AllowRead(GrainData.Events | GrainData.State | GrainData.History | GrainData.Changes)]
    public sealed class Shelter([FromKeyedServices("all")] IReplicatedList<Pet> all) : ReplicatedGrain, IShelter
    {
        private Pet _last;

        public Task Admit(Pet pet)
        {
            _last = pet;
            all.Add(pet is Dog ? new Dog() : pet);
            Publish(pet);
            return Task.CompletedTask;
        }

        public async Task<string> Relay(Pet pet)
        {
            var vet = GrainFactory.GetGrain<IVet>("a");
            await vet.Notify(pet);
            await this.GetStreamProvider("pets").GetStream<Pet>("pets", "a").OnNextAsync(pet);
            return await vet.Examine(pet) is Passed<Pet>(var examined) ? Show(examined) : "failed";
        }

        public Task<string> Describe() => Task.FromResult($"{Show(_last)} of {string.Join(", ", all.Select(Show))}");

        public Task Feed() => Task.FromResult(_last is Dog dog ? dog.Meals++ : 0);

        public Task FeedWhileReading() => Feed();

        public Task<Option<string?>> Loose(Option<string?> value) => Task.FromResult(value);

        public Task<Option<string>> Strict(Option<string> value) => Task.FromResult(value);

        public Task<Pet?> Optional(Pet? value) => Task.FromResult(value);

        public Task Adopt(Adoption value) => Task.CompletedTask;

        public Task<Outcome<string>> Echo(Outcome<string> value) => Task.FromResult(value);
    }

    [AllowAnonymous, ImplicitStreamSubscription("pets")]
    public sealed class Vet : ReplicatedGrain, IVet, IAsyncObserver<Pet>
    {
        private string _seen = "";

        public Task<Outcome<Pet>> Examine(Pet pet) =>
            Task.FromResult<Outcome<Pet>>(pet is Dog dog ? new Passed<Pet>(dog.Meals++) : new Passed<Pet>(pet));

        public Task Notify(Pet pet) => Task.FromResult(_seen += $"call {Show(pet)};");

        public Task<string> Seen() => Task.FromResult(_seen);

        public Task OnNextAsync(Pet item, StreamSequenceToken? token = null) =>
            Task.FromResult(_seen += $"item {Show(item)};");

        public Task OnErrorAsync(Exception ex) => Task.FromResult(_seen += ex.Message);
    }

    public sealed class Visits
    {
        public string Text { get; private set; } = "";

        public void Apply(Visitor visitor) => Text += visitor is Cat cat ? cat.Name : " fish";
    }

    [AllowAnonymous]
    public sealed class PetDiary : ReplicatedJournaledGrain<Visits>, IPetDiary
    {
        public async Task<string> Write()
        {
            RaiseEvent(new Cat("Tom"));
            RaiseEvent<Visitor>(new Fish());
            await ConfirmEvents();
            var events = await RetrieveConfirmedEvents(0, Version);
            return $"{State.Text}: {string.Join(' ', events.Select(static one => one.GetType().Name))}";
        }
    }

    [AllowAnonymous, KeepHistory]
    [AllowRead(GrainData.State | GrainData.History)]
    public sealed class Keeper<T> : ReplicatedGrain, IKeeper
    {
        private T? _value;

        public Task Fill() => Task.FromResult(_value = (T)(object)(Pet)new Cat("Tom"));
    }
}
