using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Concurrency;
using Orleans.Runtime;

namespace OrleansPbft.Simulator.Grains;

/// <summary>Room in the state, which anybody may take and free in each way that the runtime has.</summary>
public interface IShelf : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Replaces a field with so many characters.</summary>
    [AllowWhenFull]
    Task Resize(int chars);

    [OneWay]
    Task ResizeOneWay(int chars);

    Task ResizeOther(string other, int chars);

    Task ResizeLater(int chars);

    /// <summary>Appends so many entries of 100 characters to a collection.</summary>
    Task Stack(int entries);

    [AllowWhenFull]
    Task ClearStack();

    /// <summary>Asks a member through the outbox, and returns the request's id.</summary>
    Task<Guid> Ask(string member);
}

public sealed class Shelf([FromKeyedServices("stack")] IReplicatedQueue<string> stack)
    : ReplicatedGrain,
        IShelf,
        IRemindable
{
    private string _text = "";

    public Task Resize(int chars) => Task.FromResult(_text = new('x', chars));

    public Task ResizeOneWay(int chars) => Resize(chars);

    public Task ResizeOther(string other, int chars) => GrainFactory.GetGrain<IShelf>(other).ResizeOneWay(chars);

    public Task ResizeLater(int chars) =>
        this.RegisterOrUpdateReminder($"{chars}", TimeSpan.Zero, Timeout.InfiniteTimeSpan);

    public Task ReceiveReminder(string reminderName, TickStatus status) => Resize(int.Parse(reminderName));

    public Task Stack(int entries)
    {
        for (var i = 0; i < entries; i++)
            stack.Enqueue(new('x', 100));
        return Task.CompletedTask;
    }

    public Task ClearStack()
    {
        stack.Clear();
        return Task.CompletedTask;
    }

    public Task<Guid> Ask(string member) => Task.FromResult(Outbox.Send(member, new CollectCents(), OnAnswer));

    private Task OnAnswer(OutboxResult<int> result) => Resize(_text.Length);
}

public interface IDiary : IReplicatedGrain, IGrainWithStringKey
{
    Task Write(char letter, int chars);
}

/// <summary>Its history grows with each call, and expires.</summary>
[KeepHistory(Days = 1)]
public sealed class Diary : ReplicatedGrain, IDiary
{
    private string _text = "";

    public Task Write(char letter, int chars) => Task.FromResult(_text = new(letter, chars));
}
