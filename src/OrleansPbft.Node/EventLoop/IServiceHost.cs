using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>Runs the application's code for one replica, beside that replica's loop.</summary>
internal interface IServiceHost
{
    /// <summary>Starts a job, and does not wait for it. The replica starts no other job before this one has ended.</summary>
    /// <param name="shares">Is charged for the time of each client's operations.</param>
    /// <param name="onEnded">Is called once, on any thread, when the job has ended or was abandoned.</param>
    void Start(ServiceJob job, ClientShares shares, Action onEnded);
}
