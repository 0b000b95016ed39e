#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Threads, a queue and a transactional store.
# needs: ruby
# shellcheck disable=SC2016
pace | ruby -rpstore -rdigest -e '
	queue, store = Queue.new, PStore.new(".store")
	worker = Thread.new { while (step = queue.pop) do store.transaction { store[step] = Digest::MD5.hexdigest(step) } end }
	$stdin.each_line { |line| queue << line.chomp }
	queue.close
	worker.join
	store.transaction(true) { store.roots.each { |key| puts "#{key} #{store[key]}" } }'
