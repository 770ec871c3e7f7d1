using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;

/// <summary>
/// Records each start of an Orleans silo in this process, from Orleans' own diagnostic events. A start becomes a file in
/// the folder PBFT_SILO_STARTS, with the process id and the program's name.
/// </summary>
[SuppressMessage("Design", "CA1050", Justification = ".NET looks for this class outside of any namespace.")]
internal static class StartupHook
{
    private const int RuntimeInitialize = 2000; // an early ServiceLifecycleStage that every silo has

    /// <summary>.NET calls this before Main, if DOTNET_STARTUP_HOOKS names this assembly.</summary>
    public static void Initialize() =>
        DiagnosticListener.AllListeners.Subscribe(new Observer<DiagnosticListener>(OnListener));

    private static void OnListener(DiagnosticListener listener)
    {
        if (listener.Name == "Orleans.SiloLifecycle")
            listener.Subscribe(new Observer<KeyValuePair<string, object?>>(OnLifecycleEvent));
    }

    private static void OnLifecycleEvent(KeyValuePair<string, object?> lifecycleEvent)
    {
        // Orleans 10.4.2 also documents an event for the start of a stage, but emits only that for its end.
        if (lifecycleEvent is not ("StageCompleted", { } payload))
            return;
        if (payload.GetType().GetField("Stage")!.GetValue(payload) is not RuntimeInitialize)
            return;

        var folder = Environment.GetEnvironmentVariable("PBFT_SILO_STARTS")
            ?? throw new InvalidOperationException("Set PBFT_SILO_STARTS to the folder that records the starts.");
        File.WriteAllText(
            Path.Combine(folder, $"{Guid.NewGuid():N}"),
            $"{Environment.ProcessId} {AppDomain.CurrentDomain.FriendlyName}\n"
        );
    }

    private sealed class Observer<T>(Action<T> onNext) : IObserver<T>
    {
        public void OnNext(T value) => onNext(value);

        public void OnError(Exception error) => throw error;

        public void OnCompleted() { }
    }
}
