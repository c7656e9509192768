#include "child/notify/subscriptions.h"

#include <algorithm>
#include <utility>

namespace weir::child {

void Subscriptions::add(std::string_view channel, Subscriber& who) {
  auto it = channels_.find(channel);
  if (it == channels_.end()) {
    it = channels_.emplace(channel, Channel{}).first;
    touched_.emplace(channel);
  }
  auto& subscribers = it->second.subscribers;
  if (std::find(subscribers.begin(), subscribers.end(), &who) == subscribers.end())
    subscribers.push_back(&who);
}

void Subscriptions::remove(std::string_view channel, Subscriber& who) {
  const auto it = channels_.find(channel);
  if (it == channels_.end()) return;
  std::erase(it->second.subscribers, &who);
  if (!it->second.subscribers.empty()) return;
  touched_.insert(it->first);
  channels_.erase(it);
}

Subscriptions::Changes Subscriptions::take_changes() {
  Changes changes;
  changes.number = ++number_;
  for (const std::string& channel : std::exchange(touched_, {})) {
    const auto it = channels_.find(channel);
    if (it == channels_.end()) {
      changes.unlisten.push_back(channel);
    } else if (it->second.told == 0) {
      it->second.told = changes.number;
      changes.listen.push_back(channel);
    }
  }
  return changes;
}

void Subscriptions::confirm(const Changes& changes) {
  for (const std::string& channel : changes.listen) {
    const auto it = channels_.find(channel);
    // One that was given up and wanted again meanwhile has another number: an UNLISTEN is still on
    // its way.
    if (it != channels_.end() && it->second.told == changes.number) it->second.heard = true;
  }
}

bool Subscriptions::is_heard(std::string_view channel) const {
  const auto it = channels_.find(channel);
  return it != channels_.end() && it->second.heard;
}

void Subscriptions::start_again() {
  touched_.clear();
  for (auto& [name, channel] : channels_) {
    channel.told = 0;
    channel.heard = false;
    touched_.insert(name);
  }
}

const std::vector<Subscriber*>& Subscriptions::of(std::string_view channel) const {
  static const std::vector<Subscriber*> kNobody;
  const auto it = channels_.find(channel);
  return it != channels_.end() ? it->second.subscribers : kNobody;
}

std::vector<Subscriber*> Subscriptions::everybody() const {
  std::set<Subscriber*> all;
  for (const auto& [name, channel] : channels_)
    all.insert(channel.subscribers.begin(), channel.subscribers.end());
  return {all.begin(), all.end()};
}

} // namespace weir::child
