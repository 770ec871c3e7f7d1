using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;

namespace OrleansPbft.Server.Tests.Support;

/// <summary>A call filter that records the calls of all grains, and lets a test interfere with them.</summary>
internal sealed class GrainCalls : IIncomingGrainCallFilter
{
    /// <summary>Names such as "LeaderGrain.Order", in the order in which the calls began.</summary>
    public ConcurrentQueue<string> Seen { get; } = [];

    /// <summary>Runs in place of each call, and gets its name.</summary>
    public Func<string, IIncomingGrainCallContext, Task> Handle { get; set; } = static (_, call) => call.Invoke();

    public void AddTo(IServiceCollection services) => services.AddSingleton<IIncomingGrainCallFilter>(this);

    public Task Invoke(IIncomingGrainCallContext context)
    {
        var name = $"{context.Grain.GetType().Name}.{context.MethodName}";
        Seen.Enqueue(name);
        return Handle(name, context);
    }
}
